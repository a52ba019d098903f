# Completion of dunlind, dunlin and dunlin-bench for bash.
# Why it runs them: what they accept is what their --help says, in this version and the next.
# shellcheck shell=bash disable=SC2207 # words without blanks

# The keys of the configuration, with dots. Options of a namespace are not among them.
_dunlin_keys() {
    "$1" --print-config 2>/dev/null | awk '
        /^namespaces:/ { exit }
        { sub(/# /, "") }
        match($0, /^ *[a-z_]+:/) {
            key = substr($0, RSTART, RLENGTH - 1)
            depth = sub(/^    /, "", key) ? 2 : sub(/^  /, "", key) ? 1 : 0
            if (depth == 2 && path[1] == "kafka.librdkafka") next # names that are not ours
            if (depth > 0) key = path[depth - 1] "." key
            path[depth] = key
            if ($0 !~ /: *$/) print key "="
            else if (key == "kafka.librdkafka") print key "."
        }'
}

_dunlin() {
    local program=$1 current=$2 previous=$3 words='' at=1
    local -a command=("$program")
    COMPREPLY=()
    case $previous in
    --ca | --config | --data-dir | --dir | --out | --*-file)
        compopt -o default
        return
        ;;
    --set)
        compopt -o nospace
        COMPREPLY=($(compgen -W "$(_dunlin_keys "$program")" -- "$current"))
        return
        ;;
    esac
    if [[ ${program##*/} != dunlind ]]; then
        if [[ $COMP_CWORD -gt 1 && ${COMP_WORDS[1]} == bench ]]; then
            command+=(bench)
            at=2
        fi
        if [[ $COMP_CWORD -eq $at ]]; then
            words=$("${command[@]}" --help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\)  .*/\1/p')
            COMPREPLY=($(compgen -W "$words --help --version" -- "$current"))
            return
        fi
        command+=("${COMP_WORDS[at]}")
    fi
    [[ ${COMP_WORDS[1]} != import-centrifugo && ${COMP_WORDS[1]} != store ]] || compopt -o default
    if [[ $COMP_CWORD -eq 2 && $current != -* ]]; then
        [[ $previous != store ]] || words='backup restore accept reset check list salvage remove'
        [[ $previous != voters ]] || words='list set add remove replace cancel forget'
        [[ $previous != values && $previous != sessions ]] || words='list remove'
        [[ $previous != dev ]] || words='kill start restart'
        [[ $previous != cluster ]] || words=upgrade
        [[ $previous != completion ]] || words='bash zsh fish'
        COMPREPLY=($(compgen -W "$words" -- "$current"))
    fi
    [[ $current == -* ]] || return
    words=$("${command[@]}" --help 2>/dev/null | grep -oE '^  -[^ ].*' | grep -oE '(^| )--[a-z][a-z-]*')
    COMPREPLY=($(compgen -W "$words" -- "$current"))
}

complete -F _dunlin dunlin dunlind dunlin-bench
