/* memory_files_test.c - tests agent/swarmd/containers/runtime/setup/memory_files.c with real
 * containers: what a secret is inside, and that it is nowhere else. */
#include "agent/swarmd/containers/runtime/setup/idrange.h"
#include "tests/unit/agent/swarmd/containers/runtime/rig.h"

#define HUSH "hush-4711-hush"

static struct rig r;

static struct container_mount a_file(const char *target, const char *data)
{
    return (struct container_mount){.type = MOUNT_FILE,
                                    .target = target,
                                    .data = data,
                                    .data_len = strlen(data),
                                    .data_mode = 0444};
}

static struct outcome run_with(const struct container_mount *mounts, size_t n,
                               struct container_spec spec, const char *script)
{
    const char *const args[] = {"/bin/sh", "-c", script, NULL};
    spec.id = rig_id(&r);
    spec.layers = r.layers;
    spec.args = args;
    spec.mounts = mounts;
    spec.mount_count = n;
    return rig_run(&r, &spec);
}

START_TEST(a_file_is_as_asked_and_nobody_can_write_to_it)
{
    rig_up(&r);
    struct container_mount m[] = {a_file("/run/secrets/key", HUSH), a_file("/etc/ssl/k.pem", "b")};
    m[1].data_uid = 1000;
    m[1].data_gid = 1001;
    m[1].data_mode = 0400;
    const char *const caps[] = {"SYS_ADMIN", NULL};
    struct outcome o = run_with(m, 2, (struct container_spec){.cap_add = caps},
                                "cat /run/secrets/key; echo; stat -c '%a %u %g' /run/secrets/key "
                                "/etc/ssl/k.pem; exec 2>/dev/null; (echo x > /run/secrets/key) || "
                                "echo ro; rm /run/secrets/key || echo stays; "
                                "mount -o remount,rw /run/secrets/key; "
                                "mount -o remount,bind,rw /run/secrets/key; "
                                "(echo x > /run/secrets/key) || echo ro; "
                                "stat -f -c %T /run/secrets/key");
    ok(o.create);
    ck_assert_str_eq(o.out, HUSH "\n444 0 0\n400 1000 1001\nro\nstays\nro\ntmpfs\n");
    rig_down(&r);
}
END_TEST

static void then_nowhere_below(const char *dir, const char *text)
{
    /* Busybox's `grep -r` follows each applet's link, which takes minutes in an emulator. */
    CLEANUP(freep) char *command = xasprintf("find %s -type f -exec grep -l %s {} +", dir, text);
    FILE *p = popen(command, "r"); /* NOLINT: the test's own words */
    char line[256] = "";
    ck_assert_ptr_nonnull(p);
    bool found = fgets(line, sizeof(line), p) != NULL;
    pclose(p);
    ck_assert_msg(!found, "%s", line);
}

START_TEST(it_lives_with_the_container_and_is_on_no_disk)
{
    rig_up(&r);
    const char *const args[] = {"/bin/sleep", "100", NULL};
    const char *const cat[] = {"/bin/cat", "/run/secrets/key", NULL};
    struct container_mount m = a_file("/run/secrets/key", HUSH);
    struct container_spec spec = rig_spec(&r, args);
    spec.mounts = &m;
    spec.mount_count = 1;
    ok(rig_create(&r, &spec));
    ok(RIG_DO(&r, runtime_start, spec.id));
    then_nowhere_below(r.dir, HUSH);

    rig_close(&r); /* the next swarmd */
    rig_open(&r);
    struct answer adopted = {0}, said = {0};
    runtime_adopt_all(r.rt, rig_on_answer, &adopted);
    rig_run_until(&r, &adopted.done);
    ok(adopted);
    const struct runtime_exec exec = {.args = cat};
    runtime_exec(r.rt, spec.id, &exec, rig_on_exec, &said);
    rig_run_until(&r, &said.done);
    ck_assert_str_eq(said.output, HUSH);
    rig_down(&r);
}
END_TEST

START_TEST(links_of_the_image_lead_out_of_it_nowhere)
{
    rig_up(&r);
    CLEANUP(freep) char *link = xasprintf("%s/etc/app", r.layer);
    CLEANUP(freep) char *proc = xasprintf("%s/etc/proc", r.layer);
    CLEANUP(freep) char *target = xasprintf("/etc/app/key-%d", (int)getpid());
    ck_assert_int_eq(symlink("../../../../../../tmp", link), 0);
    ck_assert_int_eq(symlink("/proc/self", proc), 0);
    struct container_mount m = a_file(target, HUSH);
    struct outcome o = run_with(&m, 1, (struct container_spec){0}, "cat /tmp/key-*");
    ok(o.create);
    ck_assert_str_eq(o.out, HUSH);
    CLEANUP(freep) char *outside = xasprintf("/tmp/key-%d", (int)getpid());
    ck_assert_int_lt(access(outside, F_OK), 0);

    m.target = "/etc/proc/attr";
    o = run_with(&m, 1, (struct container_spec){0}, "true");
    ck_assert_int_lt(o.create.rv, 0);
    m.target = "/etc/../../key";
    o = run_with(&m, 1, (struct container_spec){0}, "true");
    ck_assert_int_eq(o.create.rv, ERR_INVALID);
    rig_down(&r);
}
END_TEST

START_TEST(an_owner_outside_of_the_container_s_ids_is_refused)
{
    rig_up(&r);
    struct container_mount m = a_file("/key", HUSH);
    m.data_uid = 1u << 31;
    struct outcome o = run_with(&m, 1, (struct container_spec){0}, "true");
    ck_assert_int_eq(o.create.rv, ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(o.create.e.msg, "owner 2147483648:0"));
    m.data_uid = IDRANGE_SIZE;
    o = run_with(&m, 1, (struct container_spec){0}, "stat -c %u /key");
    ck_assert_str_eq(o.out, "65536\n");
    rig_down(&r);
}
END_TEST

UNIT_MAIN("agent/swarmd/containers/runtime/setup/memory_files",
          a_file_is_as_asked_and_nobody_can_write_to_it,
          it_lives_with_the_container_and_is_on_no_disk, links_of_the_image_lead_out_of_it_nowhere,
          an_owner_outside_of_the_container_s_ids_is_refused)
