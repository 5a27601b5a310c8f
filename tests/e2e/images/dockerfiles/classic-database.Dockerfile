from base:1
env PGDATA /var/lib/db/data
ENV GREETING="say \"hello\"" PLAIN=a\ b SINGLE='$PGDATA'
ARG LANG=ignored
LABEL "com.example.title"="A database" description="Spans \
two lines" vendor=${LANG}
ADD release.tar.gz /opt/
ADD config/app.conf manual /etc/db/
COPY ["my notes.txt", "/usr/share/doc/my notes"]
COPY entrypoint.sh current /usr/local/bin/
SHELL ["/bin/sh", "-euc"]
RUN mkdir -p "$PGDATA"; chown -R app:app /var/lib/db; chmod 2770 "$PGDATA"; \
    rm /bin/wget; rm -r /opt/release/doc; mv /opt/release/bin /opt/bin; \
    ln /opt/bin/tool /opt/bin/alias; ln -s /opt/bin/tool /bin/tool; mkfifo /var/lib/db/pipe
VOLUME $PGDATA /backup
STOPSIGNAL SIGINT
EXPOSE 5432 7000-7002/udp
ENTRYPOINT entrypoint.sh
