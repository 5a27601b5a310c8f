# A private package index's token is used, and stays out of the image.
FROM base:1 AS wheels
COPY manual/*.md missing*.txt /wheels/

FROM base:1
ARG LANG=en_GB.UTF-8
RUN --mount=type=secret,id=token,target=/root/token --mount=from=wheels,source=/wheels,target=/tmp \
    mkdir /venv && wc -c </root/token >/venv/token-size && cp /tmp/* /venv/ && echo $LANG >/venv/lang
USER app
WORKDIR /home/app/site
COPY --chown=app src/lib config ./
RUN { id -u; id -G; } >who && touch "$HOME/.profile"
ENV PYTHONUNBUFFERED=1
CMD ["python", "-m", "app"]
