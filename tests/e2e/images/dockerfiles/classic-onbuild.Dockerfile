# escape=`
FROM base:1 AS runtime
WORKDIR /srv
WORKDIR site
ONBUILD COPY src/ ./
ONBUILD ENV BUILT_BY=trigger
ONBUILD RUN ["sh", "-c", "ls >index; `
            echo $BUILT_BY >>index"]

FROM runtime
COPY --from=base:1 /etc/passwd C:\passwd
COPY --from=0 /etc/group ../
CMD httpd -f
ENTRYPOINT ["/bin/env"]
ONBUILD LABEL child=yes
