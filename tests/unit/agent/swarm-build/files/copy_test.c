/* Tests of COPY, ADD and WORKDIR, and of exports. */
#include <sys/xattr.h>

#include "tests/unit/agent/swarm-build/files/rig.h"

#define USERS "mkdir etc; echo app:x:1000:2000::/: >etc/passwd; echo staff:x:50: >etc/group; "

START_TEST(the_destination_decides_the_name_of_a_file)
{
    rig_start("echo 1 >a; mkdir -p d/e; echo 2 >d/e/b");
    SUCCEEDS(copy("a", "/x/renamed"));
    SUCCEEDS(copy("a", "/y/"));
    SUCCEEDS(copy("../d/e/b", "/x"));
    SUCCEEDS(copy("d", "/z"));
    SUCCEEDS(copy("d/e/b", "/y/a"));
    then_image("/", NAMES "; cat y/a", "x x/b x/renamed y y/a z z/e z/e/b 2");
    FAILS(copy("d", "/y/a"), ERR_INVALID, "a file is in its way");
    FAILS(copy("nothing", "/"), ERR_NOT_FOUND, "\"/nothing\": not found in the build context");
    FAILS(copy("\xff", "/"), ERR_INVALID, "UTF-8");
    rig_stop();
}
END_TEST

START_TEST(a_file_and_a_directory_do_not_replace_each_other)
{
    rig_start("mkdir -p one/x two; touch two/x");
    SUCCEEDS(copy("one", "/a"));
    SUCCEEDS(copy("two", "/b"));
    FAILS(copy("two", "/a"), ERR_INVALID, "cannot copy a file to /a/x");
    FAILS(copy("one", "/b"), ERR_INVALID, "cannot copy a directory to /b/x");
    rig_stop();
}
END_TEST

START_TEST(wildcards_match_names_and_may_match_nothing)
{
    rig_start("mkdir -p a/s b/s; touch a/s/1.c b/s/2.c b/s/2.h .hidden 'x[0]' '!y'; ln -s no link");
    SUCCEEDS(copy("*/s/?.c", "/c/"));
    SUCCEEDS(copy("x[[]0]", "/c/"));
    SUCCEEDS(copy("!*", "/c/"));
    SUCCEEDS(copy("none*", "/empty/"));
    SUCCEEDS(copy("missing/*", "/empty/"));
    ck_assert_uint_eq(rig.len, 3);
    SUCCEEDS(copy("*", "/all/"));
    then_image("/c", NAMES, "!y 1.c 2.c x[0]");
    then_image("/all", NAMES, "!y .hidden link s s/1.c s/2.c s/2.h x[0]");
    rig_stop();
}
END_TEST

START_TEST(links_are_resolved_inside_their_own_tree)
{
    rig_start("mkdir -p etc d root/usr/lib more/lib; echo inside >etc/passwd; touch more/lib/new;"
              "ln -s /etc/passwd absolute; ln -s ../../../../etc/passwd d/up; ln -s loop loop;"
              "ln -s /usr/lib root/lib; ln -s ../../../made root/dangling");
    SUCCEEDS(copy("root", "/"));
    SUCCEEDS(copy("absolute", "/lib/"));
    SUCCEEDS(copy("d/up", "/dangling/"));
    SUCCEEDS(copy("d", "/d"));
    SUCCEEDS(copy("more", "/"));
    then_image("/", "cat usr/lib/absolute made/up; readlink d/up lib; ls usr/lib",
               "inside inside ../../../../etc/passwd /usr/lib absolute new");
    FAILS(copy("loop", "/"), ERR_INVALID, "Too many levels");
    rig_stop();
}
END_TEST

START_TEST(a_context_belongs_to_root_and_a_stage_keeps_its_owners)
{
    rig_start(USERS "mkdir d; touch d/f; chown -R 7:7 d");
    SUCCEEDS(copy(".", "/"));
    const char *const owners[] = {"app", "app:staff", "1000", "5:staff", "root:6"};
    for (size_t i = 0; i < ARRAY_SIZE(owners); i++) {
        CLEANUP(freep) char *to = xasprintf("/d/%zu/sub", i);
        SUCCEEDS(copy_with(in_context("d"), to, (FilesRequest){.chown = (char *)owners[i]}));
    }
    SUCCEEDS(copy_with(in_image("/d/1/sub/f"), "/d/kept", (FilesRequest){0}));
    then_image("/d", "stat -c %u:%g . f 0 0/sub/f 1/sub/f 2/sub/f 3/sub/f 4/sub/f kept",
               "0:0 0:0 1000:2000 1000:2000 1000:50 1000:1000 5:50 0:6 1000:50");
    FAILS(copy_with(in_context("d"), "/", (FilesRequest){.chown = "nobody"}), ERR_INVALID,
          "unable to find user nobody");
    rig_stop();
}
END_TEST

START_TEST(chmod_changes_what_is_copied_but_not_the_parents)
{
    rig_start("mkdir -p d/sub; touch d/plain d/tool; chmod 600 d/plain; chmod 700 d/tool d/sub");
    SUCCEEDS(copy_with(in_context("d"), "/s", (FilesRequest){.chmod = "u=rwX,go=rX"}));
    SUCCEEDS(
        copy_with(in_context("d/tool"), "/o/f", (FilesRequest){.chmod = "4710", .chown = "1"}));
    then_image("/", "stat -c %a s/plain s/tool s/sub o o/f", "644 755 755 755 4710");
    FAILS(copy_with(in_context("d"), "/", (FilesRequest){.chmod = "888"}), ERR_INVALID,
          "invalid --chmod=888");
    rig_stop();
}
END_TEST

START_TEST(hard_links_times_and_capabilities_are_kept)
{
    static const uint32_t caps[] = {0x02000001, 1 << 10, 0, 0, 0};
    uint32_t got[6];
    rig_start("echo 1 >a; ln a b; mkfifo pipe; mkdir d; touch -d @1234567890.5 a d");
    ck_assert_int_eq(setxattr("ctx/a", "security.capability", caps, sizeof(caps), 0), 0);
    SUCCEEDS(copy_with(in_context("."), "/", (FilesRequest){.chown = "3"}));
    then_image("/", "stat -c %h b; stat -c %.1Y a d; stat -c %F pipe",
               "2 1234567890.0 1234567890.0 fifo");
    CLEANUP(freep) char *path = xasprintf("%s/b", rig.path);
    ck_assert_int_eq(getxattr(path, "security.capability", got, sizeof(got)), sizeof(caps));
    ck_assert_mem_eq(got, caps, sizeof(caps));
    rig_stop();
}
END_TEST

START_TEST(parents_keeps_the_path_from_the_pivot_on)
{
    const FilesRequest parents = {.parents = true};
    rig_start("mkdir -p x/a/deep x/b y; touch x/a/p.json x/a/deep/q.json x/b/other y/p.json");
    SUCCEEDS(copy_with(in_context("x/*/p.json"), "/1/", parents));
    SUCCEEDS(copy_with(in_context("./x/./**/*.json"), "/2/", parents));
    SUCCEEDS(copy_with(in_context("x/b"), "/3", parents));
    shell("ln -s /x/a ctx/y/link");
    SUCCEEDS(copy_with(in_context("y/link/p.json"), "/4", parents));
    then_image("/4", NAMES, "y y/link y/link/p.json");
    then_image("/1", NAMES, "x x/a x/a/p.json");
    then_image("/2", NAMES, "a a/deep a/deep/q.json a/p.json");
    then_image("/3", NAMES, "x x/b x/b/other");
    FAILS(copy_with(in_context("x/c"), "/", parents), ERR_NOT_FOUND, "/x/c");
    rig_stop();
}
END_TEST

START_TEST(excludes_are_relative_to_the_source)
{
    const FilesRequest options = {.excludes = (char *[]){"*.md", "doc", "!doc/keep"},
                                  .n_excludes = 3};
    rig_start("mkdir -p s/doc s/sub; touch s/a.md s/a.c s/sub/b.md s/doc/keep s/doc/drop");
    SUCCEEDS(copy_with(in_context("s"), "/1", options));
    SUCCEEDS(copy_with(in_context("s/a*"), "/2/", options));
    then_image("/1", NAMES, "a.c doc doc/keep sub sub/b.md");
    then_image("/2", NAMES, "a.c");
    rig_stop();
}
END_TEST

START_TEST(a_linked_layer_does_not_depend_on_its_base)
{
    const FilesRequest linked = {.link = true, .chown = "app"};
    rig_start(USERS "mkdir -m 700 d; touch d/old f");
    SUCCEEDS(copy(".", "/"));
    SUCCEEDS(copy_with(in_context("f"), "/d/", linked));
    then_image("/d", NAMES "; stat -c %a:%u .", "f old 755:1000");
    rig_stop();
}
END_TEST

START_TEST(add_unpacks_archives_by_their_content)
{
    rig_start(
        "mkdir -p t/d; echo 1 >t/d/f; ln t/d/f t/d/g; tar -C t --owner 9 -czf no-suffix .;"
        "tar -C t -cJf x.tar.xz d; echo text | gzip >text.tar.gz; : >empty.tar;"
        "head -c 50000 /dev/urandom >t/big; tar -C t -cf cut.tar big; truncate -s 9000 cut.tar");
    const char *const names[] = {"no-suffix", "text.tar.gz", "empty.tar", "x.tar.xz", "cut.tar"};
    FilesSource s[ARRAY_SIZE(names)];
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        s[i] = in_context(names[i]);
        s[i].unpack = true;
    }
    for (size_t i = 0; i < 3; i++)
        SUCCEEDS(copy_with(s[i], "/a", (FilesRequest){0}));
    SUCCEEDS(copy_with(s[3], "/", (FilesRequest){.chown = "4"}));
    SUCCEEDS(copy("x.tar.xz", "/"));
    then_image("/a", NAMES "; stat -c %u:%h d/f", "d d/f d/g empty.tar text.tar.gz 9:2");
    then_image("/", "ls; stat -c %u d/f", "a d x.tar.xz 4");
    FAILS(copy_with(s[4], "/", (FilesRequest){0}), ERR_INVALID, "unpack /cut.tar");
    rig_stop();
}
END_TEST

START_TEST(here_documents_mix_with_other_sources)
{
    rig_start("echo 1 >a");
    FilesSource file = in_context("a"), text = source_at("EOF"), empty = source_at("none");
    text.has_content = empty.has_content = true;
    text.content = (ProtobufCBinaryData){2, (uint8_t *)"\xff\n"};
    const FilesRequest r = {
        .sources = (FilesSource *[]){&file, &text, &empty}, .n_sources = 3, .destination = "/d/"};
    SUCCEEDS(run_files(FILES_OPERATION__COPY, r, NULL));
    then_image("/d", "stat -c %n:%a:%s EOF a none", "EOF:644:2 a:644:2 none:644:0");
    rig_stop();
}
END_TEST

START_TEST(workdir_makes_a_layer_only_if_something_is_missing)
{
    rig_start(USERS "ln -s /etc link");
    SUCCEEDS(copy(".", "/"));
    SUCCEEDS(run_files(FILES_OPERATION__MKDIR,
                       (FilesRequest){.destination = "/link", .chown = "unknown"}, NULL));
    ck_assert_uint_eq(rig.len, 1);
    SUCCEEDS(run_files(FILES_OPERATION__MKDIR,
                       (FilesRequest){.destination = "/link/a/b", .chown = "app"}, NULL));
    then_image("/etc", "stat -c %u . a a/b", "0 1000 1000");
    rig_stop();
}
END_TEST

START_TEST(an_image_is_exported_as_a_tar)
{
    rig_start("mkdir d; echo 1 >d/f; ln -s d/f link");
    SUCCEEDS(copy("d", "/d"));
    SUCCEEDS(copy("link", "/g"));
    SUCCEEDS(export_with(in_image("/"), (FilesRequest){.as_tar = true}));
    CLEANUP(freep) char *list = xasprintf("tar -tf %s", rig.path);
    then_prints(".", list, "d/ d/f g");
    SUCCEEDS(export_with(source_at("/"), (FilesRequest){0}));
    then_prints(rig.path, NAMES "; echo end", "end");
    rig_stop();
}
END_TEST

UNIT_MAIN("agent/swarm-build/files/copy", the_destination_decides_the_name_of_a_file,
          a_file_and_a_directory_do_not_replace_each_other,
          wildcards_match_names_and_may_match_nothing, links_are_resolved_inside_their_own_tree,
          a_context_belongs_to_root_and_a_stage_keeps_its_owners,
          chmod_changes_what_is_copied_but_not_the_parents,
          hard_links_times_and_capabilities_are_kept, parents_keeps_the_path_from_the_pivot_on,
          excludes_are_relative_to_the_source, a_linked_layer_does_not_depend_on_its_base,
          add_unpacks_archives_by_their_content, here_documents_mix_with_other_sources,
          workdir_makes_a_layer_only_if_something_is_missing, an_image_is_exported_as_a_tar)
