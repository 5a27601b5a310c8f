ARG BASE=debian:12-slim
FROM $BASE
# A base for hosts without internet access has the packages already.
RUN command -v redis-server || { \
        apt-get update && \
        apt-get install -y --no-install-recommends redis-server && \
        rm -r /var/lib/apt/lists; }
RUN echo app:x:1000:1000::/data:/bin/sh >>/etc/passwd && echo app:x:1000: >>/etc/group && \
    mkdir /data && chown app:app /data
WORKDIR /app
COPY redis.conf ./
USER app
CMD ["redis-server", "/app/redis.conf"]
