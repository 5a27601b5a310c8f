services:
  base:
    image: ${IMAGE}
    environment: {INHERITED: "yes", COLOUR: red}
