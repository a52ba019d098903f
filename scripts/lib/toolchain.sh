# scripts/lib/toolchain.sh: the compilers and runtimes that Dunlin requires, and the check for them. Sourced, not run.
# Debian's are too old, so apt never installs them. scripts/toolchain gets them for a machine that has none.
# shellcheck shell=bash

toolchain_tools=(gcc cmake node python go java maven)
declare -gA toolchain_minimum=(
    [gcc]='GCC 16' [cmake]='CMake 4.4' [node]='Node 26' [python]='Python 3.15' [go]='Go 1.27' [java]='Java 25'
    [maven]='Maven 3.10' [clang]='Clang 22'
)

toolchain_home=$(readlink -m "${BASH_SOURCE[0]}/../../../build/toolchain")
[[ ! -d $toolchain_home/bin || :$PATH: == *":$toolchain_home/bin:"* ]] || export PATH=$toolchain_home/bin:$PATH

# toolchain_lack TOOL: prints a line if the tool is missing or too old.
toolchain_lack() {
    local minimum=${toolchain_minimum[$1]} said origin=
    local -a query
    case $1 in
    gcc)
        origin=${CC:+; the variable CC names it, so change or unset that}
        read -ra query <<<"${CC:-cc} -dumpfullversion -dumpversion"
        [[ $(${CC:-cc} --version 2>/dev/null) != *clang* ]] || minimum=${toolchain_minimum[clang]}
        ;;
    cmake | node) query=("$1" --version) ;;
    python) query=(python3 --version) ;;
    go) query=(go version) ;;
    java) query=(javac --version) ;;
    maven) query=(mvn --batch-mode --version) ;;
    esac
    if ! type -P "${query[0]}" >/dev/null; then
        echo "$minimum or later: ${query[0]} is not installed$origin"
    elif ! said=$("${query[@]}" 2>/dev/null </dev/null) || [[ ! $said =~ (^|[ vo])([0-9]+(\.[0-9]+)*) ]]; then
        echo "$minimum or later: \`${query[*]}\` fails"
    elif ! printf '%s\n' "${minimum#* }" "${BASH_REMATCH[2]}" | sort --version-sort --check=quiet; then
        echo "$minimum or later: $(type -P "${query[0]}") is version ${BASH_REMATCH[2]}$origin"
    fi
}

# toolchain_need NAME...: exits unless the tools among these names are new enough. It ignores the other names.
toolchain_need() {
    local tool lack
    local -a lacking=() lines=()
    for tool in "${toolchain_tools[@]}"; do
        [[ " $* " == *" $tool "* ]] || continue
        lack=$(toolchain_lack "$tool")
        [[ -z $lack ]] || lacking+=("$tool") lines+=("  $lack")
    done
    [[ ${#lacking[@]} -gt 0 ]] || return 0
    printf '%s\n' "This needs:" "${lines[@]}" "Put your own on the PATH, or download them into build/toolchain with:" \
        "  scripts/toolchain ${lacking[*]}" >&2
    exit 69
}
