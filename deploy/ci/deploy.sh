#!/bin/sh
# deploy.sh - builds the image of the working directory, pushes it, and rolls it out by stack.yml,
# which names it ${IMAGE}. Ends with 0 only if the swarm has taken it: 7 says that the old version is
# back, and the lines above say why.
#
#   MANAGER           tcp://manager.example.com:2376
#   STACK             shop
#   IMAGE             registry.example.com/shop/web:COMMIT
#   SWARM_CA          the path of what `swarm ca` prints
#   ID_TOKEN_FILE     the path of the job's OIDC ID token, or - for standard input; or else
#   SWARM_TOKEN_FILE  the path of what `swarm token create ci --role deploy --stack shop` printed; or else
#   SWARM_CERT, SWARM_KEY    the paths of what `swarm client-cert create ci --role deploy` wrote
#   REGISTRY_LOGIN    the path of a config.json as `docker login` writes it; without it, this user's own
#   MESSAGE           for `swarm stack history`; without it, the image
#   SWARM_REQUEST_ID  optional; a second attempt with the same ID runs none of the stack's jobs again
#
# Secrets are named by their paths alone, so `sh -x` and `ps` show none.
set -eu
: "${MANAGER:?}" "${STACK:?}" "${IMAGE:?}" "${SWARM_CA:?}"
[ -n "${ID_TOKEN_FILE:-}${SWARM_TOKEN_FILE:-}" ] || : "${SWARM_CERT:?}" "${SWARM_KEY:?}"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' HUP INT TERM
if [ -n "${REGISTRY_LOGIN:-}" ]; then
    cp "$REGISTRY_LOGIN" "$work/config.json"
    export DOCKER_CONFIG="$work"
fi

# The role deploy may not build. A bare `swarm` asks this machine's own daemon, and this the swarm.
manager() {
    if [ -f "$work/token" ]; then
        set -- --token-file "$work/token" "$@"
    elif [ -z "${ID_TOKEN_FILE:-}${SWARM_TOKEN_FILE:-}" ]; then
        set -- --tlscert "$SWARM_CERT" --tlskey "$SWARM_KEY" "$@"
    fi
    swarm -H "$MANAGER" --tlsverify --tlscacert "$SWARM_CA" "$@"
}

if [ -n "${ID_TOKEN_FILE:-}" ]; then # first, for an ID token can expire within minutes
    manager token exchange --id-token-file "$ID_TOKEN_FILE" --output "$work/token"
fi
manager ping >/dev/null # a key that is refused costs no build

echo "== build $IMAGE"
swarm build --tag "$IMAGE" .
echo "== push"
swarm push --quiet "$IMAGE"
echo "== deploy"
manager stack deploy --compose-file stack.yml --prune --with-registry-auth --message "${MESSAGE:-$IMAGE}" "$STACK"
