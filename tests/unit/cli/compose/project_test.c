/* project_test.c - a development project's files become the services that Compose would run. */
#include "cli/compose/project.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "cli/compose/builds.h"
#include "cli/compose/compose.h"
#include "cli/compose/source.h"
#include "cli/compose/wanted.h"
#include "cli/spec/edit/spec.h"
#include "common/fs.h"
#include "common/json.h"
#include "common/mem.h"
#include "tests/lib/unit.h"

#define CONTAINER ".TaskTemplate.ContainerSpec."

struct project {
    char *dir;
    struct compose c;
    struct wanted w;
    json_t *builds;
    struct buf override;
    struct err e;
};

static void forget_reading(struct project *p)
{
    compose_done(&p->c);
    wanted_done(&p->w);
    json_decref(p->builds);
    buf_done(&p->override);
    *p = (struct project){.dir = p->dir};
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st, (void)kind, (void)at;
    return remove(path);
}

static void project_done(struct project *p)
{
    forget_reading(p);
    if (p->dir != NULL)
        (void)nftw(p->dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    free(p->dir);
}

static void given_file(struct project *p, const char *name, const char *text)
{
    if (p->dir == NULL)
        ck_assert_ptr_nonnull(mkdtemp(p->dir = xstrdup("/tmp/project-test-XXXXXX")));
    CLEANUP(freep) char *path = xasprintf("%s/%s", p->dir, name);
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        CLEANUP(freep) char *parent = xstrndup(path, (size_t)(slash - path));
        (void)mkdir(parent, 0700);
    }
    const mode_t mode = strstr(name, ".sh") != NULL ? 0700 : 0600;
    ck_assert_int_eq(fs_write_file(AT_FDCWD, path, text, strlen(text), mode, NULL), 0);
}

static int convert(struct project *p)
{
    if (project_adapt(&p->c, "s", &p->override, &p->e) < 0 ||
        builds_take(&p->c, "s", &p->builds, &p->e) < 0)
        return p->e.code;
    return wanted_init(&p->w, &p->c, "s", &p->e);
}

static int read_no_upload(const char *path, size_t bytes_max, struct buf *ret, struct err *e)
{
    (void)bytes_max, (void)ret;
    return err_set(e, ERR_NOT_FOUND, "no %s", path);
}

/* Whatever a test deploys, its stored source must make the same services without the files. */
static void check_source(const struct project *p)
{
    CLEANUP(project_done) struct project again = {0};
    CLEANUP(json_decrefp) json_t *source = NULL;
    ck_assert_int_eq(source_make(&p->c, &p->w, &source, &again.e), 0);
    CLEANUP(freep) char *text = json_text(source);
    ck_assert_ptr_null(strstr(text, "hidden"));
    compose_init(&again.c, "/files", (char *const[]){NULL});
    again.c.read_file = read_no_upload;
    ck_assert_msg(source_open(&again.c, source, &again.e) == 0 && convert(&again) == 0, "%s",
                  again.e.msg);
    ck_assert(json_equal(again.w.services, p->w.services));
}

static int when_read(struct project *p, const char *text, const char *override)
{
    forget_reading(p);
    given_file(p, "compose.yaml", text);
    compose_init(&p->c, p->dir,
                 (char *const[]){"COMPOSE_PROFILES=a,b", "OUTER=shell", "TOKEN=hidden",
                                 "HOME=/home/nobody", NULL});
    p->c.is_project = p->c.builds_images = true;
    project_find_name(&p->c, text, strlen(text));
    project_find_name(&p->c, override, strlen(override));
    if (compose_add(&p->c, "compose.yaml", text, strlen(text), &p->e) < 0 ||
        compose_add(&p->c, "compose.swarm.yaml", override, strlen(override), &p->e) < 0 ||
        convert(p) < 0)
        return p->e.code;
    check_source(p);
    return 0;
}

static void when_deployed(struct project *p, const char *text, const char *override)
{
    ck_assert_msg(when_read(p, text, override) == 0, "%s", p->e.msg);
}

/* `expected` is JSON with ' for ", and "" for nothing. */
static void then_has(const struct project *p, const char *path, const char *expected)
{
    CLEANUP(freep)
    char *text = json_dumps(spec_get(p->w.services, path), JSON_COMPACT | JSON_ENCODE_ANY);
    for (char *s = text; s != NULL && (s = strchr(s, '"')) != NULL;)
        *s = '\'';
    ck_assert_str_eq(text != NULL ? text : "", expected);
}

static void then_mounts(const struct project *p, const char *service, const char *expected)
{
    CLEANUP(freep) char *path = xasprintf("%s" CONTAINER "Mounts", service);
    CLEANUP(buf_done) struct buf all = {0};
    size_t i;
    json_t *m;
    json_array_foreach(spec_get(p->w.services, path), i, m)
        buf_addf(&all, "%s%s:%s", i > 0 ? " " : "", spec_text(m, "Source"), spec_text(m, "Target"));
    ck_assert_str_eq(buf_str(&all), expected);
}

static void then_notes(const struct project *p, const char *part)
{
    CLEANUP(freep) char *notes = json_joined(p->c.notes, "\n");
    ck_assert_msg(strstr(notes, part) != NULL, "%s", notes);
}

START_TEST(the_keys_of_compose_become_those_of_a_stack)
{
    CLEANUP(project_done) struct project p = {0};
    when_deployed(
        &p,
        "version: '2.4'\nname: My.Shop\nservices:\n"
        "  web: {image: w, mem_limit: 1m, cpu_quota: 50000, pids_limit: -1, scale: 2,\n"
        "        mem_reservation: 1k, links: ['api:backend'], restart: 'no', expose: [80],\n"
        "        command: 'echo $(date) $COMPOSE_PROJECT_NAME', ports: ['80-83:80']}\n"
        "  api: {image: a, container_name: the_api, profiles: [b], restart: 'no'}\n"
        "  tool: {image: t, profiles: [c], env_file: absent, secrets: [absent]}\n"
        "networks: {default: {driver: bridge}}\nsecrets: {absent: {file: absent}}\n",
        "");
    then_has(&p, "web.TaskTemplate.Resources",
             "{'Limits':{'NanoCPUs':500000000,'MemoryBytes':1048576},"
             "'Reservations':{'MemoryBytes':1024}}");
    then_has(&p, "web.Mode", "{'Replicated':{'Replicas':2}}");
    then_has(&p, "web" CONTAINER "Args", "['echo','$(date)','myshop']");
    ck_assert_uint_eq(json_array_size(spec_get(p.w.services, "web.EndpointSpec.Ports")), 1);
    then_has(&p, "web.TaskTemplate.RestartPolicy.Condition", "'none'");
    then_notes(&p, "this server stays down");
    then_has(&p, "api.TaskTemplate.RestartPolicy.Condition", "'none'");
    then_has(&p, "api.TaskTemplate.Networks",
             "[{'Target':'s_default','Aliases':['backend','the_api','api']}]");
    then_has(&p, "tool", "");
    ck_assert_str_eq(spec_text(p.w.networks, "s_default.Driver"), "overlay");
    ck_assert_int_eq(when_read(&p, "services: {a: {image: Upper/Case}}", ""), ERR_INVALID);
    then_notes(&p, "compose.yaml:1:16: services.a.image: error");
}
END_TEST

START_TEST(env_files_are_read_with_quotes_and_lose_against_the_environment_of_any_file)
{
    CLEANUP(project_done) struct project p = {0};
    given_file(
        &p, "a.env",
        "# hidden\nexport A=\"1\\r\r\n2\"\nB='$A\\'' # c\nC=${OUTER}-$B\nOUTER=own\nD=file\n");
    given_file(&p, "raw.env", "R='$x'\n");
    when_deployed(&p, "services: {web: {image: w, environment: {D: set, TOKEN: ''}}}",
                  "services: {web: {env_file: [a.env, {path: no.env, required: false},\n"
                  "                            {path: raw.env, format: raw}]}}");
    then_has(&p, "web" CONTAINER "Env",
             "['A=1\\r\\r\\n2','B=$A'','C=shell-$A'','D=set','OUTER=own','R='$x'','TOKEN=']");
    given_file(&p, "a.env", "A=1\nB='open\n");
    ck_assert_int_eq(when_read(&p, "services: {web: {image: w, env_file: a.env}}", ""),
                     ERR_INVALID);
    then_notes(&p, "a.env:2: a quote is not closed");
}
END_TEST

START_TEST(an_env_file_sees_its_own_lines_before_those_of_earlier_files)
{
    CLEANUP(project_done) struct project p = {0};
    given_file(&p, "dev.env", "HOST=dev\n");
    given_file(&p, "prod.env", "HOST=prod\nURL=$HOST/$DB\n");
    given_file(&p, "labels", "l=file\nm=file\n");
    when_deployed(&p,
                  "services:\n  a: {image: a, env_file: [dev.env, prod.env], environment: [DB=a]}\n"
                  "  b: {image: b, env_file: prod.env, environment: [DB=b],\n"
                  "      label_file: labels, labels: [m=own]}",
                  "");
    then_has(&p, "a" CONTAINER "Env", "['DB=a','HOST=prod','URL=prod/a']");
    then_has(&p, "b" CONTAINER "Env", "['DB=b','HOST=prod','URL=prod/b']");
    then_has(&p, "b" CONTAINER "Labels.l", "'file'");
    then_has(&p, "b" CONTAINER "Labels.m", "'own'");
}
END_TEST

START_TEST(a_password_hash_keeps_its_dollars_and_other_values_do_not)
{
    CLEANUP(project_done) struct project p = {0};
    given_file(&p, "e", "A=$2y$10$abc\nB=$NO$NONE\nC=5$ for $none\nD=$none$OUTER\n");
    when_deployed(&p, "services: {a: {image: a, env_file: e}}", "");
    then_has(&p, "a" CONTAINER "Env", "['A=$2y$10$abc','B=','C=5$ for ','D=shell']");
    then_notes(&p, "e:1: this looks like a password hash");
}
END_TEST

START_TEST(a_later_file_takes_a_value_away)
{
    CLEANUP(project_done) struct project p = {0};
    when_deployed(&p,
                  "services: {a: {image: a, command: dev, environment: [OUTER=dev, GONE=dev],\n"
                  "               volumes: ['data:/d']}}\nvolumes: {data: {external: true}}",
                  "services: {a: {command: null, environment: [OUTER, GONE]}}\n"
                  "volumes: {data: {external: false}}");
    then_has(&p, "a" CONTAINER "Env", "['GONE','OUTER=shell']");
    then_has(&p, "a" CONTAINER "Args", "");
    then_mounts(&p, "a", "s_data:/d");
}
END_TEST

START_TEST(a_port_loses_no_address_silently)
{
    CLEANUP(project_done) struct project p = {0};
    when_deployed(&p, "services: {a: {image: a, ports: ['127.0.0.1:81:80']}}",
                  "services: {a: {ports: ['127.0.0.2:81:80']}}");
    then_notes(&p, "no longer listens on 127.0.0.1");
    ck_assert_int_eq(when_read(&p, "services: {a: {image: a}}",
                               "services: {a: {ports: ['127.0.0.1:81:80', '127.0.0.2:81:80']}}"),
                     ERR_INVALID);
}
END_TEST

START_TEST(a_build_without_a_context_begins_in_its_projects_directory)
{
    CLEANUP(project_done) struct project p = {0};
    given_file(
        &p, "lib/base.yml",
        "services: {base: {build: {target: t}}, other: {extends: {file: gone, service: x}}}");
    given_file(&p, "part/a.yml", "services: {one: {build: src}, two: {build: {target: t}}}");
    given_file(&p, "part/b.yml", "services: {one: {build: {target: t}}}");
    when_deployed(&p,
                  "include: [{path: [part/a.yml, part/b.yml]}]\n"
                  "services: {own: {extends: {file: lib/base.yml, service: base}}}",
                  "");
    ck_assert_str_eq(spec_text(p.builds, "s-own.context"), p.dir);
    ck_assert_str_eq(spec_text(p.builds, "s-one.context") + strlen(p.dir), "/part/src");
    ck_assert_str_eq(spec_text(p.builds, "s-two.context") + strlen(p.dir), "/part");
}
END_TEST

START_TEST(tags_reset_and_override_what_earlier_files_and_documents_say)
{
    CLEANUP(project_done) struct project p = {0};
    when_deployed(
        &p,
        "services:\n  gone: {image: g}\n"
        "  web: {image: w, ports: ['1:1'], dns: [1.1.1.1], environment: [A=1, B=2],\n"
        "        volumes: ['/a:/a', '/b:/b']}\n",
        "services:\n  gone: !reset null\n"
        "  web: {ports: !reset [], dns: !override [2.2.2.2], environment: {A: !reset null}}\n"
        "---\nservices: {web: {volumes: [!reset /a]}}\n");
    then_has(&p, "gone", "");
    then_has(&p, "web.EndpointSpec", "{}");
    then_has(&p, "web" CONTAINER "DNSConfig.Nameservers", "['2.2.2.2']");
    then_has(&p, "web" CONTAINER "Env", "['B=2']");
    then_mounts(&p, "web", "/b:/b");
}
END_TEST

START_TEST(extended_and_included_files_keep_their_own_directories_and_variables)
{
    CLEANUP(project_done) struct project p = {0};
    given_file(&p, "lib/base.yml", "services: {base: {build: app, env_file: e, user: u}}");
    given_file(&p, "lib/e", "A=1");
    given_file(&p, "part/compose.yaml", "name: part\nservices: {part: {image: '$TAG-$OUTER'}}");
    given_file(&p, "part/.env", "TAG=own\nOUTER=loses\nUNUSED=hidden\n");
    when_deployed(&p,
                  "include: [part/compose.yaml]\nservices:\n"
                  "  two: {extends: one, user: !reset null, environment: [B=2$TAG]}\n"
                  "  one: {extends: {file: lib/base.yml, service: base}}\n",
                  "");
    then_has(&p, "two" CONTAINER "Env", "['A=1','B=2']");
    then_has(&p, "two" CONTAINER "User", "");
    then_has(&p, "one" CONTAINER "User", "'u'");
    then_has(&p, "part" CONTAINER "Image", "'own-shell:latest'");
    ck_assert_str_eq(spec_text(p.builds, "s-two.context") + strlen(p.dir), "/lib/app");
    ck_assert_int_eq(when_read(&p, "services: {a: {extends: b}, b: {extends: a}}", ""),
                     ERR_INVALID);
    ck_assert_int_eq(when_read(&p, "include: [compose.yaml]", ""), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(p.e.msg, "includes itself"));
}
END_TEST

START_TEST(small_files_and_inline_data_travel_with_the_stack)
{
    CLEANUP(project_done) struct project p = {0};
    given_file(&p, "run.sh", "true\n");
    given_file(&p, "creds.txt", "hidden key\n");
    when_deployed(&p,
                  "services: {web: {image: w, volumes: ['./run.sh:/run.sh', './creds.txt:/k:ro'],\n"
                  "                 secrets: [token], configs: [text]}}\n"
                  "secrets: {token: {environment: TOKEN}}\nconfigs: {text: {content: $OUTER}}\n",
                  "");
    then_mounts(&p, "web", "");
    ck_assert_uint_eq(json_object_size(p.w.configs), 1); /* which viewers can read */
    const json_t *script = json_array_get(spec_get(p.w.services, "web" CONTAINER "Secrets"), 1);
    ck_assert_str_eq(spec_text(script, "File.Name"), "/run.sh");
    ck_assert_int_eq(spec_number(script, "File.Mode"), 0555);
    ck_assert_uint_eq(json_object_size(p.w.secrets), 3);
    ck_assert_str_eq(spec_text(p.w.secrets, "s_token.Data"), "aGlkZGVu");
    ck_assert_str_eq(spec_text(p.w.configs, "s_text.Data"), "c2hlbGw=");
}
END_TEST

START_TEST(all_that_cannot_work_is_named_at_once_and_the_printed_lines_keep_the_data)
{
    static const char text[] =
        "services:\n"
        "  web:\n"
        "    build: .\n"
        "    network_mode: host\n"
        "    volumes: ['.:/app', './lib:/lib2', './state:/state', './uploads:/up', "
        "'./a.sqlite:/a.sqlite']\n"
        "  db: {image: 'postgres:16', volumes: ['./pg:/var/lib/postgresql/data', "
        "'./sql:/docker-entrypoint-initdb.d']}\n"
        "  own: {build: my, volumes: ['./my:/var/lib/mysql']}\n"
        "  proxy: {image: nginx, volumes: ['./uploads:/srv:ro', '~/.aws:/aws:ro']}\n"
        "  node: {image: node, volumes: ['./lib:/app', './absent.json:/a.json:ro']}\n"
        "  bare: {image: 'postgres:16', volumes: ['./lib:/code']}\n"
        "  django: {build: site, volumes: ['./site:/app', 'state:/app/kept']}\n"
        "volumes: {state: {}}\n";
    CLEANUP(project_done) struct project p = {0};
    const char *const files[] = {"lib/a.py", "state/x",         "uploads/a.html",
                                 "a.sqlite", "pg/PG_VERSION",   "sql/a $b.sql",
                                 "my/a.py",  "site/db.sqlite3", "site/kept/b.db"};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        given_file(&p, files[i], "x");
    ck_assert_int_eq(when_read(&p, text, ""), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(p.e.msg, "15 errors"));
    then_notes(&p, "compose.yaml:4:5: services.web.network_mode: error");
    CLEANUP(freep) char *lines = buf_steal_str(&p.override);
    when_deployed(&p, text, lines);
    then_mounts(&p, "web",
                "/srv/s/a.sqlite:/a.sqlite /srv/s/a.sqlite:/app/a.sqlite "
                "/srv/s/site/db.sqlite3:/app/site/db.sqlite3 "
                "/srv/s/site/kept/b.db:/app/site/kept/b.db s_uploads:/app/uploads "
                "s_state2:/state s_uploads:/up");
    then_mounts(&p, "db", "s_pg:/var/lib/postgresql/data");
    ck_assert_uint_eq(json_object_size(p.w.secrets), 1);
    then_mounts(&p, "bare", "");
    then_mounts(&p, "django", "/srv/s/site/db.sqlite3:/app/db.sqlite3 s_state:/app/kept");
    then_mounts(&p, "node", "");
    then_mounts(&p, "own", "s_my:/var/lib/mysql");
    then_mounts(&p, "proxy", "s_uploads:/srv");
    ck_assert_str_eq(spec_text(p.builds, "s-node.dockerfile_inline"),
                     "FROM node\nCOPY [\"./lib\",\"/app\"]\n");
}
END_TEST

START_TEST(the_printed_lines_give_a_volume_to_data_among_settings_and_code)
{
    static const char text[] = "services:\n  conf: {image: c, volumes: ['./conf:/config']}\n"
                               "  tls: {image: t, volumes: ['./tls:/etc/letsencrypt']}\n"
                               "  wp: {image: w, volumes: ['./wp:/html']}\n"
                               "  web: {build: web, volumes: ['./web:/app']}\n";
    CLEANUP(project_done) struct project p = {0};
    const char *const files[] = {
        "conf/app.db",     "conf/c.yml",    "tls/privkey.pem",  "wp/wp-content/uploads/index.php",
        "web/media/a.jpg", "web/data/a.db", "web/storage/a.go", "web/src/media/logo.png"};
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        given_file(&p, files[i], "x");
    ck_assert_int_eq(when_read(&p, text, ""), ERR_INVALID);
    CLEANUP(freep) char *lines = buf_steal_str(&p.override);
    when_deployed(&p, text, lines);
    then_mounts(&p, "conf", "s_conf:/config");
    then_mounts(&p, "tls", "s_tls:/etc/letsencrypt");
    then_mounts(&p, "wp", "s_wp-wp-content-uploads:/html/wp-content/uploads");
    then_mounts(&p, "web", "s_web-data:/app/data s_web-media:/app/media");
}
END_TEST

START_TEST(a_service_cannot_need_one_whose_profile_is_not_active)
{
    static const char text[] = "services: {a: {image: a, depends_on: [b]}, "
                               "b: {image: b, profiles: [off]}}";
    CLEANUP(project_done) struct project p = {0};
    ck_assert_int_eq(when_read(&p, text, ""), ERR_INVALID);
    then_notes(&p, "--profile off");
    when_deployed(&p, text, "services: {a: {depends_on: {b: {required: false}}}}");
}
END_TEST

START_TEST(a_service_that_serves_nothing_may_end)
{
    CLEANUP(project_done) struct project p = {0};
    when_deployed(&p,
                  "services:\n  seed: {image: x, command: load fixtures}\n"
                  "  web: {image: x, ports: [80]}\n  worker: {image: x, restart: always}\n",
                  "");
    then_has(&p, "seed.TaskTemplate.RestartPolicy.Condition", "'on-failure'");
    then_notes(&p, "`restart: always`");
    then_has(&p, "web.TaskTemplate.RestartPolicy", "");
    then_has(&p, "worker.TaskTemplate.RestartPolicy.Condition", "'any'");
}
END_TEST

START_TEST(a_reset_item_that_removes_nothing_is_reported)
{
    static const char text[] = "services: {a: {image: a, ports: ['1:2'], volumes: ['/a:/a']}}";
    CLEANUP(project_done) struct project p = {0};
    ck_assert_int_eq(when_read(&p, text, "services: {a: {ports: [!reset '1:2']}}"), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(p.e.msg, "compose.swarm.yaml:1:24: "));
    when_deployed(&p, text, "services: {a: {ports: [!reset 1]}}");
    then_notes(&p, "compose.swarm.yaml:1:24: warning: this !reset removes nothing");
    when_deployed(&p, text, "services: {a: {ports: [!reset 2], volumes: [!reset /a/]}}");
    then_has(&p, "a.EndpointSpec", "{}");
    then_mounts(&p, "a", "");
    when_deployed(&p,
                  "services:\n  a: {image: a, ports: [2], restart: always}\n  b: {extends: a, "
                  "ports: [!reset 2]}",
                  "");
    ck_assert_uint_eq(json_array_size(p.c.notes), 0);
}
END_TEST

UNIT_MAIN("cli/compose/project", the_keys_of_compose_become_those_of_a_stack,
          env_files_are_read_with_quotes_and_lose_against_the_environment_of_any_file,
          an_env_file_sees_its_own_lines_before_those_of_earlier_files,
          a_password_hash_keeps_its_dollars_and_other_values_do_not,
          a_later_file_takes_a_value_away, a_port_loses_no_address_silently,
          a_build_without_a_context_begins_in_its_projects_directory,
          tags_reset_and_override_what_earlier_files_and_documents_say,
          extended_and_included_files_keep_their_own_directories_and_variables,
          small_files_and_inline_data_travel_with_the_stack,
          the_printed_lines_give_a_volume_to_data_among_settings_and_code,
          a_service_cannot_need_one_whose_profile_is_not_active,
          a_service_that_serves_nothing_may_end, a_reset_item_that_removes_nothing_is_reported,
          all_that_cannot_work_is_named_at_once_and_the_printed_lines_keep_the_data)
