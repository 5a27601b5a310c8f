services:
  redmine:
    image: 10.77.0.250:5000/redmine:6.0
    restart: always
    ports:
      - 8080:3000
    environment:
      REDMINE_DB_POSTGRES: db
      REDMINE_DB_DATABASE: redmine
      REDMINE_DB_PASSWORD: example
      SECRET_KEY_BASE: example
      TZ: UTC

  db:
    image: 10.77.0.250:5000/postgres:17
    restart: always
    environment:
      POSTGRES_DB: redmine
      POSTGRES_PASSWORD: example
