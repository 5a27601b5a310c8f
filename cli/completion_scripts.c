/* completion_scripts.c - the script for each shell: see completion.h. */
#include <string.h>

#include "cli/base/app.h"
#include "cli/completion.h"
#include "cli/flags/opt.h"
#include "common/mem.h"

#define NAME "@NAME@" /* stands for swarm or docker */

/* clang-format off */
static const char bash[] =
    "# bash completion for " NAME "\n"
    "_" NAME "() {\n"
    "    local word previous='' line typed\n"
    "    local -a words=()\n"
    "    # bash splits words at = and :, and replaces only the last part.\n"
    "    for word in \"${COMP_WORDS[@]:1:COMP_CWORD}\"; do\n"
    "        if [[ ${#words[@]} -gt 0 && -n $word && ($word =~ ^[=:]+$ || $previous =~ ^[=:]+$) ]]; then\n"
    "            words[-1]+=$word\n"
    "        else\n"
    "            words+=(\"$word\")\n"
    "        fi\n"
    "        previous=$word\n"
    "    done\n"
    "    [[ $previous =~ ^[=:]+$ ]] && previous=''\n"
    "    typed=${words[-1]%\"$previous\"}\n"
    "    COMPREPLY=()\n"
    "    while IFS= read -r line; do\n"
    "        if [[ $line == :files ]]; then\n"
    "            compopt -o default\n"
    "        else\n"
    "            line=${line%%$'\\t'*}\n"
    "            COMPREPLY+=(\"${line#\"$typed\"}\")\n"
    "        fi\n"
    "    done < <(\"${COMP_WORDS[0]}\" " COMPLETION_COMMAND " \"${words[@]}\" 2>/dev/null)\n"
    "}\n"
    "complete -F _" NAME " " NAME "\n";

static const char zsh[] =
    "#compdef " NAME "\n"
    "_" NAME "() {\n"
    "    local line\n"
    "    local -a before lines candidates\n"
    "    before=(${words[2,CURRENT-1]})\n"
    "    lines=(${(f)\"$(${(Q)words[1]} " COMPLETION_COMMAND " \"${(@Q)before}\" \"$PREFIX\" 2>/dev/null)\"})\n"
    "    if [[ $lines[1] == :files ]]; then\n"
    "        compset -P '--[^=]#='\n"
    "        _files\n"
    "        return\n"
    "    fi\n"
    "    for line in $lines; do\n"
    "        candidates+=(\"${${line%%$'\\t'*}//:/\\\\:}${${line#*$'\\t'}:+:${line#*$'\\t'}}\")\n"
    "    done\n"
    "    _describe " NAME " candidates\n"
    "}\n"
    "if [[ $funcstack[1] == _" NAME " ]]; then\n"
    "    _" NAME " \"$@\"\n"
    "else\n"
    "    compdef _" NAME " " NAME "\n"
    "fi\n";

static const char fish[] =
    "# fish completion for " NAME "\n"
    "function __" NAME "_complete\n"
    "    set -l words (commandline -opc)\n"
    "    set -l current (commandline -ct)\n"
    "    set -l lines ($words[1] " COMPLETION_COMMAND " $words[2..-1] \"$current\" 2>/dev/null)\n"
    "    if test \"$lines[1]\" = :files\n"
    "        # A command that fish does not know gets file names.\n"
    "        complete -C \"__" NAME "_files $current\"\n"
    "    else\n"
    "        string join -- \\n $lines\n"
    "    end\n"
    "end\n"
    "complete -c " NAME " -f -a '(__" NAME "_complete)'\n";
/* clang-format on */

static const struct {
    const char *shell, *script;
} scripts[] = {{"bash", bash}, {"zsh", zsh}, {"fish", fish}};

int completion_print_script(struct app *a, const struct opts *o, struct err *e)
{
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
        if (strcmp(o->args[0], scripts[i].shell) != 0)
            continue;
        const char *rest = scripts[i].script;
        for (const char *name; (name = strstr(rest, NAME)) != NULL; rest = name + strlen(NAME))
            (void)fprintf(a->out, "%.*s%s", (int)(name - rest), rest, a->prog);
        (void)fputs(rest, a->out);
        return 0;
    }
    return err_set(e, ERR_INVALID, "unsupported shell \"%s\": choose bash, zsh or fish",
                   o->args[0]);
}
