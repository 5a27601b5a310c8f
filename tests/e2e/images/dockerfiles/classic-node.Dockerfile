# A Node.js service: the dependencies first, so that they stay cached.
ARG TAG=1
FROM base:${TAG}
MAINTAINER Web Team <web@example.com>
ARG VERSION
ARG MODE=production
ENV NODE_ENV=$MODE \
    PATH="/app/node_modules/.bin:${PATH}" \
    # The default applies if the build has no VERSION.
    APP_VERSION=${VERSION:-dev}
WORKDIR /app
COPY package*.json ./
RUN mkdir -p node_modules/.bin && \
    cat package.json package-lock.json >node_modules/.installed && \
    echo "$NODE_ENV $VERSION $HOME $(pwd)" >node_modules/.settings
COPY --chown=app:app . .
USER app
EXPOSE 3000 9229/tcp
HEALTHCHECK --interval=30s --timeout=3s --start-period=5s --retries=2 CMD wget -qO- localhost:3000/health || exit 1
CMD ["node", "src/main.js"]
