# syntax=docker/dockerfile:1
FROM base:1
ARG PORT=8080 FILE=app.tar.gz
COPY <<conf <<-"raw" /etc/app/
listen ${PORT}; name "${FILE%%.*}";
conf
	root $document_root;
	raw
RUN <<EOF
#!/bin/sh -e
echo "port $PORT" >/etc/app/script
EOF
RUN cat <<ONE >/etc/app/one && cat <<'TWO' >/etc/app/two
$PORT
ONE
$PORT
TWO
COPY --link --exclude=*.js --exclude=lib/*.js --chmod=u=rwX,go=rX src /src
COPY --parents src/./lib/*.js /parents/
