services:
  comment: {image: app, command: "a b#c #d e\nf", entrypoint: "a\rb\fc"}
  backslashes:
    image: app
    command: echo "a\nb" 'c\d' e\f && g
  blocks:
    image: app
    command:
      - >
        a

        a
         b
        c
      - |+
        kept

      - 'a

        b'
      - ' a''''b
        c '
      - "a\
        b \x41"
      - |
        the file ends in this line, without a line's end