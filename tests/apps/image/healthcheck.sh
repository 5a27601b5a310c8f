#!/bin/bash
# Stands in for the script of the image mariadb.
[[ $* = "--connect --innodb_initialized" ]] &&
    mariadb --no-defaults --skip-ssl -h 127.0.0.1 -u healthcheck -e 'show engines' | grep -q '^InnoDB.DEFAULT'
