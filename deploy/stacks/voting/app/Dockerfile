ARG BASE=debian:12-slim
FROM $BASE
# A base for hosts without internet access has the packages already.
RUN python3 -c 'import redis, psycopg2' 2>/dev/null || { \
        apt-get update && \
        apt-get install -y --no-install-recommends busybox python3-redis python3-psycopg2 && \
        rm -r /var/lib/apt/lists; }
RUN echo app:x:1000:1000::/data:/bin/sh >>/etc/passwd && echo app:x:1000: >>/etc/group && \
    mkdir /data && chown app:app /data
WORKDIR /app
COPY *.py *.html ./
# Fails if a module is missing, and compiles the modules, so that the programs start faster.
RUN python3 -c 'import vote, result, worker'
USER app
CMD ["python3"]
