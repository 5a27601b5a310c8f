/* Tests of a build's layers: COMMIT and PUBLISH. */
#include <sys/xattr.h>

#include "tests/unit/agent/swarm-build/files/rig.h"

#define ID_BASE 0x100000

/* All that a layer keeps of each file. */
#define DESCRIBE                                                                                   \
    "describe() { (cd $1; find . -mindepth 1 ! -type c -printf '%P %y %m %U:%G %T@ %n %l\\n';"     \
    " find . -type c; find . -type f -exec cksum {} +; python3 -c 'import os\n"                    \
    "for d, ds, fs in os.walk(\".\"):\n"                                                           \
    " for p in [d] + [d + \"/\" + f for f in fs if os.path.isfile(d + \"/\" + f)]:\n"              \
    "  for x in os.listxattr(p): print(ascii(p), x, os.getxattr(p, x))') | sort; }; "

/* Runs `script` in an overlay of the image's one layer, as a RUN would. */
static void run_in_overlay(const char *script)
{
    CLEANUP(freep)
    char *line =
        xasprintf("rm -rf w; mkdir -p upper w merged; unshare -m sh -ec \"mount -t overlay "
                  "-o index=off,metacopy=off,redirect_dir=off,volatile,lowerdir=%s,"
                  "upperdir=upper,workdir=w overlay merged; cd merged; %s\"",
                  rig.dirs[0], script);
    shell(line);
}

static int commit(FilesRequest upper)
{
    CLEANUP(freep) char *dir = xasprintf("%s/upper", rig.dir);
    upper.dir = dir;
    return run_files(FILES_OPERATION__COMMIT, upper, NULL);
}

START_TEST(a_layer_equals_what_its_blob_unpacks_to)
{
    rig_start("mkdir -p gone/x replaced kept; touch file replaced/old kept/old kept/gone device");
    SUCCEEDS(copy(".", "/"));
    run_in_overlay(
        "rm -r gone file replaced kept/gone device; mkdir replaced new; mkfifo new/pipe;"
        "echo 1 >replaced/new; ln replaced/new new/hard; ln -s /x new/link; chmod 700 .;"
        "mknod device c 1 3; mknod new/device c 1 3; echo 2 >>kept/old; chown 5:6 new;"
        "chmod 4755 kept/old; touch new/$(printf '%0150d') new/gr\xc3\xbc\xc3\x9f new/\xff");
    ck_assert_int_eq(setxattr("upper/new/hard", "user.note", "1", 1, 0), 0);
    ck_assert_int_eq(setxattr("upper/new/hard", "trusted.note", "1", 1, 0), 0);
    SUCCEEDS(commit((FilesRequest){0}));
    SUCCEEDS(publish());
    then_image("/", "ls -d * kept/* replaced/*", "kept kept/old new replaced replaced/new");

    const struct image_layer *l = &rig.layers[1].layer;
    CLEANUP(freep)
    char *line = xasprintf(
        "%s set -e; mkdir -p other/layers other/blobs/sha256 other/tmp;"
        "echo '{\"store\":\"%s/other\",\"tmp\":\"%s/other/tmp\"}' >job;"
        "%s import 3<job <store/blobs/sha256/%s >/dev/null; describe other/layers/%s/diff >theirs;"
        "describe %s >ours; grep -aq 'replaced.*opaque' ours; grep -aq user.note ours; diff ours "
        "theirs",
        DESCRIBE, rig.dir, rig.dir, rig.program, l->blob.hex, l->diff_id.hex, rig.dirs[0]);
    shell(line);
    rig_stop();
}
END_TEST

START_TEST(the_same_files_give_the_same_layer)
{
    struct digest first = {0};
    rig_start("touch f");
    SUCCEEDS(copy(".", "/"));
    for (int i = 0; i < 2; i++) {
        run_in_overlay(i == 0 ? "mkdir d; touch d/a d/$(printf '%0150d') d/b; rm f"
                              : "rm f; mkdir d; touch d/b d/a d/$(printf '%0150d')");
        SUCCEEDS(commit((FilesRequest){.clamps_times = true, .time_max_s = 1000}));
        then_image("/", "stat -c %Y d d/a", "1000 1000");
        if (i == 0)
            first = rig.layers[1].layer.diff_id;
        ck_assert_str_eq(rig.layers[1].layer.diff_id.hex, first.hex);
        free(rig.dirs[0]);
        memmove(rig.dirs, rig.dirs + 1, rig.len-- * sizeof(char *));
    }
    rig_stop();
}
END_TEST

START_TEST(what_was_made_only_to_mount_on_is_left_out)
{
    const FilesRequest upper = {
        .mount_points =
            (char *[]){"/proc", "/etc/hosts", "/tmp", "/var/run/secrets/key", "/root/.cache/go"},
        .n_mount_points = 5};
    const char *const stubs =
        "mkdir -p proc run/secrets root/.cache/go; ln -s /proc/mounts etc/mtab;"
        "touch .dockerenv etc/hosts run/secrets/key";
    rig_start("mkdir etc run var root tmp; ln -s /run var/run");
    SUCCEEDS(copy(".", "/"));
    run_in_overlay(stubs);
    SUCCEEDS(commit(upper));
    ck_assert_uint_eq(rig.len, 1);

    CLEANUP(freep) char *script = xasprintf("%s root/.cache/own; chmod 700 etc", stubs);
    run_in_overlay(script);
    SUCCEEDS(commit(upper));
    then_prints(rig.dirs[0], NAMES, "etc root root/.cache root/.cache/own");
    rig_stop();
}
END_TEST

START_TEST(the_ids_of_a_user_namespace_are_shifted_back)
{
    static const uint32_t namespaced[] = {0x03000001, 1 << 10, 0, 0, 0, ID_BASE};
    static const uint32_t plain[] = {0x02000001, 1 << 10, 0, 0, 0};
    uint32_t got[6];
    rig_start("mkdir ../upper; cd ../upper; touch tool high; ln high high2; ln -s tool link;"
              "chown -h 1048576:1048581 tool link; chmod 4755 tool; chown 2148466689 high");
    ck_assert_int_eq(
        setxattr("upper/tool", "security.capability", namespaced, sizeof(namespaced), 0), 0);
    SUCCEEDS(commit((FilesRequest){.id_base = ID_BASE}));
    then_image("/", "stat -c %u:%g:%a tool link high", "0:5:4755 0:5:777 1048577:0:644");
    CLEANUP(freep) char *path = xasprintf("%s/tool", rig.dirs[0]);
    ck_assert_int_eq(getxattr(path, "security.capability", got, sizeof(got)), sizeof(plain));
    ck_assert_mem_eq(got, plain, sizeof(plain));
    rig_stop();
}
END_TEST

START_TEST(a_layer_enters_the_store_only_when_it_is_published)
{
    rig_start("echo 1 >a; echo 2 >b");
    SUCCEEDS(copy("a", "/"));
    SUCCEEDS(copy("b", "/"));
    then_prints("store", "find . -type f | wc -l", "0");
    SUCCEEDS(publish());
    SUCCEEDS(publish());
    const struct image_layer *l = &rig.layers[1].layer;
    struct digest chain = digest_chain(&rig.layers[0].layer.chain, &l->diff_id);
    CLEANUP(freep)
    char *script = xasprintf("cat layers/%s/diff/b; sha256sum <blobs/sha256/%s; rm blobs/sha256/*",
                             chain.hex, l->blob.hex);
    CLEANUP(freep) char *expected = xasprintf("2 %s  -", l->diff_id.hex);
    then_prints("store", script, expected);

    for (; rig.len > 0; rig.len--) /* built again, the layers get their blobs back */
        free(STEAL(rig.dirs[rig.len - 1]));
    SUCCEEDS(copy("a", "/"));
    SUCCEEDS(publish());
    then_prints("store", "ls blobs/sha256", rig.layers[0].layer.blob.hex);
    rig_stop();
}
END_TEST

START_TEST(what_a_layer_cannot_hold_is_refused)
{
    rig_start_with("mkdir many large; touch .wh.x many/1 many/2 many/3 many/4;"
                   "head -c 60000 /dev/zero | tee large/1 >large/2",
                   "{\"layer_entries\":3,\"layer_bytes\":100000}");
    FAILS(copy(".wh.x", "/"), ERR_INVALID, "whiteout");
    FAILS(copy("many", "/"), ERR_LIMIT, "more than 3 files");
    FAILS(copy("large", "/"), ERR_LIMIT, "more than 100000 bytes");
    rig_stop();
}
END_TEST

UNIT_MAIN("agent/swarm-build/files/layers", a_layer_equals_what_its_blob_unpacks_to,
          the_same_files_give_the_same_layer, what_was_made_only_to_mount_on_is_left_out,
          the_ids_of_a_user_namespace_are_shifted_back,
          a_layer_enters_the_store_only_when_it_is_published, what_a_layer_cannot_hold_is_refused)
