# shellcheck shell=bash
# scripts/lib/spin.sh: read the log of a checker that Spin wrote.

# value LOG REGEX: the number that the one group in REGEX stands for.
value() {
    sed -nE "s/$2/\\1/p" "$1" | head -n 1
}

figures() {
    printf '%s states, %s transitions, depth %s, %s MB, %s s' \
        "$(value "$1" '^ *([0-9.e+]+) states, stored.*')" \
        "$(value "$1" '^ *([0-9.e+]+) transitions.*')" \
        "$(value "$1" '.*depth reached ([0-9]+).*')" \
        "$(value "$1" '^ *([0-9.]+)[[:space:]]+total actual memory usage.*')" \
        "$(value "$1" '.*elapsed time ([0-9.e+-]+) seconds.*')"
}

# searched_all LOG: the search found nothing, and nothing cut it short.
searched_all() {
    grep -q 'errors: 0' "$1" &&
        ! grep -qE 'not completed|out of memory|depth too small|aborted|exceeds' "$1"
}
