# shellcheck shell=bash
# story.sh - what `deploy/quickstart --voting` shows once its hosts are a swarm. Read by it, with its
# step, run, lab and await.
# shellcheck disable=SC2154 # here and keep are the quickstart's

app=$here/stacks/voting
lost=h3 # builds the images, and does not keep the votes

# True if all replicas of the stack's five services run and are healthy, as host h1 tells.
voting_runs() {
    lab swarm h1 stack services voting --format '{{.Replicas}}' 2>/dev/null |
        awk -F '[/ ]' '$1 == $2 { whole++ } END { exit whole != 5 }'
}

voting_has_healed() {
    local nodes
    nodes=$(lab swarm h1 stack ps voting --filter desired-state=running --format '{{.Node}}') &&
        [[ $nodes != *$lost* ]] && voting_runs
}

# Host $1 votes $2 by host $3; fails unless the vote is taken. Who votes twice counts once.
vote() {
    local voter
    voter=$(md5sum <<<"$*")
    [[ $(lab exec "$1" curl -s -o /dev/null -w '%{http_code}' --max-time 3 \
        -b "voter=${voter%% *}" -d "choice=$2" "http://$3:5000/") = 303 ]] || return 1
    echo "    $1 votes $2 on http://$3:5000"
}

# True if the result on host $1 has $2 votes.
counted() {
    lab exec "$1" curl -sf --max-time 3 "http://$1:5001/votes.json" |
        jq -e --argjson votes "$2" 'add == $votes' >/dev/null
}

step "the lab has no internet access, so $lost gets a base image made from Debian's packages"
echo "  $ base-image | swarm import - voting-base"
"$app/base-image" | lab swarm "$lost" import - voting-base

step "one command on $lost builds and deploys it: five services, two networks, two volumes, no registry"
run env BASE=voting-base DATA_HOST=h1 \
    "$here/lab" swarm "$lost" stack deploy --build -c "$app/voting.yml" voting
await 90 voting_runs
run "$here/lab" swarm h1 stack services voting
run "$here/lab" swarm h1 stack ps voting --format 'table {{.Name}}\t{{.Node}}\t{{.CurrentState}}'

step "votes by every host"
await 10 vote h2 Tea h1
await 10 vote h3 Coffee h2
await 10 vote h1 Tea h3
await 10 counted h2 3
run "$here/lab" exec h2 curl -s http://h2:5001/votes.json
echo

step "the access log has the voters' own addresses"
lab swarm h1 service logs --raw voting_vote 2>&1 | grep POST | sed 's/^/    /'

step "$lost, which built the images, loses power; the others keep taking votes"
run "$here/lab" kill "$lost"
await 20 vote h1 Coffee h2
await 20 vote h2 Coffee h1
await 30 counted h1 5
run "$here/lab" exec h1 curl -s http://h1:5001/votes.json
echo

step "its tasks run on the other hosts, from their copies of the images"
await 60 voting_has_healed
run "$here/lab" swarm h1 stack ps voting --filter desired-state=running \
    --format 'table {{.Name}}\t{{.Node}}\t{{.CurrentState}}'

if [[ $keep = yes ]]; then
    step "$lost has power again"
    run "$here/lab" restart "$lost"
fi
