# Completion of dunlind, dunlin and dunlin-bench for fish.
# Why it runs them: what they accept is what their --help says, in this version and the next.

function __dunlin_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    command -q $program; or return
    if string match -qr -- '^--(ca|config|data-dir|dir|out|.*-file)$' $words[-1]
        __fish_complete_path "$current"
        return
    end
    if not string match -qr -- '(^|/)dunlind$' $program
        set -l at 2
        if test "$words[2]" = bench
            set -a program bench
            set at 3
        end
        if test (count $words) -lt $at
            $program --help 2>/dev/null | string replace -rf '^  ([a-z][a-z-]*)  +' '$1'\t
            return
        end
        set -a program $words[$at]
    end
    if string match -q -- '-*' "$current"
        $program --help 2>/dev/null | string replace -rf '^  (?:-h, )?(--[a-z-]+)(?: \S+)?  +' '$1'\t
        return
    end
    switch "$words[2..]"
        case dev
            printf '%s\n' kill start restart
        case voters
            printf '%s\n' list set add remove replace cancel forget
        case values sessions
            printf '%s\n' list remove
        case cluster
            echo upgrade
        case completion
            printf '%s\n' bash zsh fish
        case store
            printf '%s\n' backup restore accept reset check list salvage remove
        case 'store *' 'import-centrifugo*'
            __fish_complete_path "$current"
    end
end

complete -c dunlin -c dunlind -c dunlin-bench -f -a '(__dunlin_complete)'
