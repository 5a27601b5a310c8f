/* protocol.h - what swarmd and swarm-build say to each other. Both come from one package, so none
 * of this is versioned.
 *
 * swarm-build starts with three descriptors:
 *
 *     3  the channel: common/net/rpc.h, each payload a JSON object
 *     4  a unix socket on which swarmd sends one byte and one descriptor for each HTTP connection
 *     5  a file with {"data_root","swarm_image","proxies","limits","log_level",
 *        "log_json","host_gateway"} and what builder_settings_read() returns as "builder"
 *
 * It exits when the channel closes. A call of swarm-build's is named by its id in the notes that
 * concern it. */
#ifndef AGENT_BUILDER_PROTOCOL_H
#define AGENT_BUILDER_PROTOCOL_H

#define BUILDER_CHANNEL_FD     3
#define BUILDER_CONNECTIONS_FD 4
#define BUILDER_SETTINGS_FD    5

#define BUILDER_FRAME_BYTES_MAX (64u << 20)
#define BUILDER_CALLS_MAX       8192
#define BUILDER_DIR             "build"            /* below the data root */
#define BUILDER_TMP_DIR         BUILDER_DIR "/tmp" /* removed when it is idle */
/* Not below the exec root: before Linux 6.3 a tmpfs cannot be id-mapped into a container. */
#define BUILDER_SSH_DIR BUILDER_DIR "/ssh"

enum builder_method {
    /* Calls to swarmd. */

    /* {"reference","platform"?,"pull","auth"?} -> {"id","layers"}. Without "pull" only the store is
     * searched: ERR_NOT_FOUND. */
    BUILDER_RESOLVE = 1,
    /* {"container": a body of POST /containers/create, "layers","mounts","stdout","stderr"} ->
     * {"exit_code","oom_killed","upper","id_base"} when it has ended. The last two paths are FIFOs.
     * After an answer the container stays until BUILDER_CANCEL; after an error it is gone. A mount
     * is {"type": "layers", "directory", "socket", "tmpfs" or "file", "target"} and what it needs
     * of "source","subpath","layers","read_only","no_suid","no_dev","no_exec","size",
     * "data" (base64),"uid","gid","mode". */
    BUILDER_RUN,
    BUILDER_RECORD,       /* {"image","tags"} -> {}: see image_record_built() */
    BUILDER_PUSH,         /* {"reference","auth"?} -> {} */
    BUILDER_IMAGE_LAYERS, /* {} -> an object whose keys are the chain ids that images use */

    /* Notes to swarmd. */
    BUILDER_CANCEL,  /* {"call"} */
    BUILDER_COLLECT, /* {}: layers may have lost their last hold */
    BUILDER_IDLE,    /* {"received"}: connections and calls so far; it may be stopped */

    /* Calls to swarm-build; both answer {"records"}, as engine.h describes them. */
    BUILDER_USAGE, /* {} */
    BUILDER_PRUNE, /* {"all","reserved","max_used","min_free","unused_for_ns","filters"} */

    /* Notes to swarm-build. */
    BUILDER_PROGRESS, /* {"call","line"}: of a pull or a push */
    BUILDER_STARTED,  /* {"call"}: a RUN has mounted its layers */
};

#endif
