ARG BASE=debian:12-slim
FROM $BASE
# A base for hosts without internet access has the packages already.
RUN test -d /usr/lib/postgresql || { \
        apt-get update && \
        apt-get install -y --no-install-recommends postgresql && \
        rm -r /var/lib/apt/lists; }
RUN echo app:x:1000:1000::/data:/bin/sh >>/etc/passwd && echo app:x:1000: >>/etc/group && \
    mkdir /data && chown app:app /data
WORKDIR /app
RUN ln -s /usr/lib/postgresql/*/bin/* /usr/local/bin && initdb --version
COPY start ./
USER app
STOPSIGNAL SIGINT
CMD ["/app/start"]
