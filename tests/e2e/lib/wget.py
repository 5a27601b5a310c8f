"""busybox's wget in a container of the lab."""

# Containers inherit the lab's resolv.conf, which gives a lookup one second: too little on a busy machine. It is still
# one attempt, so a query that is lost is a failure.
WGET = "RES_OPTIONS=timeout:5 timeout 6 wget -q"
