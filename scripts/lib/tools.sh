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

# The judge of e2e/mqtt_judge. conda-forge has a newer Mosquitto than Debian 12, whose package is the fallback.
tools_mosquitto() {
    local prefix=$PWD/build/tools/mosquitto
    [[ ! -x $prefix/sbin/mosquitto ]] || return 0
    if command -v micromamba >/dev/null; then
        micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge \
            'mosquitto>=2.0.20,<2.1' </dev/null && return 0
        echo "micromamba could not install Mosquitto, so the tests use the system's." >&2
    fi
    PATH=$PATH:/usr/sbin command -v mosquitto >/dev/null || (packages_ensure mosquitto)
}

# With --mqtt, it also gets the clients of MQTT that only the full run needs.
tools_all() {
    local status=0
    tools_first || status=1
    scripts/kafka fetch 3.9.2 || status=1
    tools_mosquitto || status=1
    tests/e2e/sdk/build "$@" || status=1
    return $status
}
