#!/bin/bash
# `helm test` for a release with a backup, whose host name is the argument.
arakoon status || exit
reply=$(
    exec 3<>"/dev/tcp/$1/8000" || exit
    printf 'GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' >&3
    timeout 10 cat <&3
)
reason=${reply##*$'\n'}
echo "The backup: ${reason:-does not run; see the log of deployment/$1}"
[[ $reply == "HTTP/1."?" 200 "* ]]
