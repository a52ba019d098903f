# scripts/lib/tools.sh: gets what the tests need from npm, PyPI and Maven. Sourced after packages.sh, not run.
# Why: scripts/test and scripts/hunt run the same tests. Each step says why if it fails, and is quick the second time.
# shellcheck shell=bash

tools_node_modules() {
    local stamp=tests/e2e/node_modules/.package-lock.json
    [[ ! -f $stamp || tests/e2e/package.json -nt $stamp || tests/e2e/package-lock.json -nt $stamp ]] || return 0
    (cd tests/e2e && npm ci --no-audit --no-fund </dev/null) && touch "$stamp"
}

# The real neighbours of the end-to-end tests in the first tier.
tools_first() {
    local status=0
    packages_prometheus build/tools || status=1
    scripts/kafka fetch || status=1
    return $status
}

# With --mqtt, it also gets the clients of MQTT that only the full run needs.
tools_all() {
    local status=0
    tools_first || status=1
    scripts/kafka fetch 3.9.2 || status=1
    tests/e2e/sdk/build "$@" || status=1
    return $status
}
