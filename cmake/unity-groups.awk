# awk -v root=SOURCE_TREE -f unity-groups.awk FILE... - prints those of the C files that can be one
# translation unit: the first, and each in which no name at file scope, its headers' too, means something
# else than in the printed ones. It relies on the layout that clang-format gives the source.

function last_word(text) {
    sub(/ +$/, "", text)
    return match(text, /((struct|union|enum) )?[A-Za-z_][A-Za-z0-9_]*$/) ? SUBSEP substr(text, RSTART) : ""
}

# Fills names[file] and includes[file]. What a C file exports is named by a header, and left to that.
function read(file,    line, in_enum, parts, i, found) {
    while ((getline line <file) > 0) {
        if (line ~ /^#include "/) {
            split(line, parts, "\"")
            includes[file] = includes[file] SUBSEP root "/" parts[2]
        }
        if (line ~ /^(static |typedef )?enum[^(]*\{/) in_enum = 1
        if (!in_enum && line !~ (file ~ /\.c$/ ? "^(static|typedef|__attr|#define|}|(struct|union) [a-z_0-9]+ [{])" : "^[a-z_}#]")) continue
        sub(/ *\/[*\/].*/, "", line)
        for (i = in_enum ? split(line, parts, /[{,]/) : 0; i > 0; i--)
            if (match(parts[i], /^ *[A-Z][A-Za-z0-9_]*/)) found = found last_word(substr(parts[i], 1, RLENGTH))
        if (line ~ /\}/) in_enum = 0
        if (line ~ /^#define /) {
            split(line, parts, /[ (]/)
            found = found SUBSEP parts[2]
        } else if (line ~ /^[a-z_}]/ && line !~ /^struct [a-z_0-9]+;/) {
            gsub(/__attribute__\(\([^ ]*( [0-9, ]+\))?\)\)|\(\*/, " ", line)
            sub(/[][(){=;].*/, "", line)
            for (i = split(line, parts, ","); i > 0; i--) found = found last_word(parts[i])
        }
    }
    close(file)
    names[file] = found
}

# Adds to `new` the file and what it includes, but for the files of the group.
function gather(file,    parts, i) {
    if (file in new || file in grouped) return
    new[file]
    if (!(file in names)) read(file)
    for (i = split(includes[file], parts, SUBSEP); i > 1; i--) gather(parts[i])
}

function joins_group(source,    file, parts, i) {
    split("", new)
    gather(source)
    for (file in new)
        for (i = split(names[file], parts, SUBSEP); i > 1; i--)
            if (parts[i] in taken) return 0
    for (file in new) {
        grouped[file]
        for (i = split(names[file], parts, SUBSEP); i > 1; i--) taken[parts[i]]
    }
    return 1
}

BEGIN {
    for (arg = 1; arg < ARGC; arg++)
        if (joins_group(ARGV[arg])) print ARGV[arg]
}
