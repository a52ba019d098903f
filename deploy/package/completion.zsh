#compdef dunlin dunlind dunlin-bench
# Completion of dunlind, dunlin and dunlin-bench for zsh.
# Why it runs them: what they accept is what their --help says, in this version and the next.

_dunlin() {
    local -a command found
    local at=2
    command=($words[1])

    case $words[CURRENT-1] in
    --ca | --config | --data-dir | --dir | --out | --*-file)
        _files
        return
        ;;
    esac
    if [[ ${words[1]:t} != dunlind ]]; then
        if ((CURRENT > 2)) && [[ $words[2] == bench ]]; then
            command+=(bench)
            at=3
        fi
        if ((CURRENT == at)); then
            found=(${(f)"$($command --help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\)  *\(.*\)/\1:\2/p')"})
            _describe command found
            return
        fi
        command+=($words[at])
    fi
    if [[ ($words[2] == import-centrifugo || ($words[2] == store && $CURRENT -gt 3)) && $PREFIX != -* ]]; then
        _files
        return
    fi
    if ((CURRENT == 3)) && [[ $PREFIX != -* ]]; then
        [[ $words[2] != dev ]] || compadd kill start restart
        [[ $words[2] != voters ]] || compadd list set add remove replace cancel forget
        [[ $words[2] != values && $words[2] != sessions ]] || compadd list remove
        [[ $words[2] != cluster ]] || compadd upgrade
        [[ $words[2] != completion ]] || compadd bash zsh fish
        [[ $words[2] != store ]] || compadd backup restore accept reset check list salvage remove
        return
    fi
    [[ $PREFIX == -* ]] || return 1
    found=(${(f)"$($command --help 2>/dev/null |
        sed -nE 's/^  (-h, )?(--[a-z-]+)( [^ ]+)?  +(.*)/\2:\4/p')"})
    _describe option found
}

# From $fpath, this file is the first call of the function. Otherwise it is being sourced.
if [[ $zsh_eval_context[-1] == loadautofunc ]]; then
    _dunlin "$@"
else
    compdef _dunlin dunlin dunlind dunlin-bench
fi
