#!/bin/bash
# Stands in for the entrypoints of the official images. Like them, it begins as root, sets up an empty volume if the
# command is the server, and runs the server as its user. Any other command runs as it is.
set -eu

become() {
    local user=$1 directory=$2
    shift 2
    if [[ $UID = 0 ]]; then
        install -d -o "$user" -g "$user" -m 700 "$directory"
        exec setpriv --reuid "$user" --regid "$user" --clear-groups "$0" "$@"
    fi
}

case $1 in
postgres)
    become postgres "$PGDATA" "$@"
    if [[ ! -e $PGDATA/PG_VERSION ]]; then
        initdb --pwfile <(echo "${POSTGRES_PASSWORD:-$(<"$POSTGRES_PASSWORD_FILE")}") --set 'listen_addresses=*' \
            --set unix_socket_directories=/run/postgresql,/tmp # conda's clients look in /tmp
        echo host all all all scram-sha-256 >>"$PGDATA/pg_hba.conf"
        [[ -z ${POSTGRES_DB:-} ]] || postgres --single postgres <<<"create database $POSTGRES_DB"
    fi
    ;;
mongod)
    become mongodb /data/db "$@"
    ;;
mariadbd)
    become mysql /var/lib/mysql "$@"
    options=(--no-defaults --datadir=/var/lib/mysql --skip-name-resolve)
    if [[ ! -e /var/lib/mysql/mysql ]]; then
        mariadb-install-db "${options[@]}" --skip-test-db --auth-root-authentication-method=normal
        mariadbd "${options[@]}" --bootstrap <<END
flush privileges;
delete from mysql.global_priv where user = 'root' and host != 'localhost';
set password for root@localhost = password('$(<"$MARIADB_ROOT_PASSWORD_FILE")');
create database $MARIADB_DATABASE;
grant all on $MARIADB_DATABASE.* to $MARIADB_USER identified by '$(<"$MARIADB_PASSWORD_FILE")';
create user healthcheck@'127.0.0.1';
END
    fi
    set -- "$@" "${options[@]}"
    ;;
rails)
    become redmine files "$@"
    rake db:migrate # it fails if the database does not accept connections yet
    rm -f tmp/pids/server.pid
    ;;
apache2-foreground)
    if [[ ! -e wp-includes/version.php ]]; then # so a newer image leaves WordPress as it is
        cp -r /usr/src/wordpress/. /usr/local/bin/wp-config.php .
        chown -R www-data: .
    fi
    ;;
esac
exec "$@"
