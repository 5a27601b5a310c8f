---
version: "3.7"
x-base: &base
  image: base
  user: base
  environment: &environment {A: a, B: b}
x-more: &more {image: more, working_dir: /more}
services:
  merged:
    user: mine
    <<: [*base, *more]
    x-mine: [anything]
  nested:
    <<: *base
    environment:
      <<: *environment
      B: changed
  texts:
    image: app
    command: [
      one,
    "two"
    ]
    environment:
      LITERAL: |
        two
          lines
      FOLDED: >-
        one
        line
      ESCAPES: "a\tb\u00e4\\"
      SINGLE: 'it''s # no comment'
      QUOTES: 'a''''b'
      NO_TEXT: |
      INDENTED: >
        one

          two
      JOINED: "a\\\
        b\

        c"
      PLAIN: goes
        on # a comment
      TAGGED: !!str 1.10
      WORDS: yes
      CLOCK: 22:22
      NUMBER_A: 1.10
      NUMBER_B: 0x1f
      NUMBER_C: 010
      NUMBER_D: 1_000
      NUMBER_E: 1e3
      NUMBER_F: 12345678.5
      NUMBER_G: 0.00001
      NUMBER_H: 089
      NUMBER_I: 1e21
      NOT_A_NUMBER: 1.2.3
