"""A stand-in for the network plugin: it turns the NetworkPolicies of one namespace into nftables rules for a pod."""

from containers import GATEWAY, IPV6

FAMILY = "ip6" if IPV6 else "ip"


def selects(selector, described):
    labels = described["metadata"].get("labels", {})
    expressions = selector.get("matchExpressions", [])
    assert all(expression["operator"] == "In" for expression in expressions)
    has_labels = selector.get("matchLabels", {}).items() <= labels.items()
    return has_labels and all(labels.get(expression["key"]) in expression["values"] for expression in expressions)


def addresses_of(peer, pods, namespace):
    if "ipBlock" in peer:
        return [peer["ipBlock"]["cidr"]]
    if not selects(peer.get("namespaceSelector", {}), namespace):
        return []
    return [pod.address for pod in pods if selects(peer.get("podSelector", {}), pod.described)]


def accepted_by(rule, pods, namespace):
    ports = ", ".join(str(port["port"]) for port in rule["ports"])
    if not rule.get("from"):
        return [f"tcp dport {{ {ports} }}"]
    addresses = [address for peer in rule["from"] for address in addresses_of(peer, pods, namespace)]
    return [f"{FAMILY} saddr {address} tcp dport {{ {ports} }}" for address in addresses]


def firewall_of(pod, pods, policies, namespace):
    """As Kubernetes specifies, a pod can always reach itself, and so can its node."""
    specs = [policy["spec"] for policy in policies if selects(policy["spec"]["podSelector"], pod.described)]
    assert all(spec["policyTypes"] == ["Ingress"] for spec in specs)
    if not specs:
        return "flush ruleset\n"
    accepted = ["iif lo", f"{FAMILY} saddr {GATEWAY}"]
    accepted += [line for spec in specs for rule in spec["ingress"] for line in accepted_by(rule, pods, namespace)]
    rules = [*(f"{line} accept" for line in accepted), "tcp flags & (syn | ack) == syn reject with tcp reset"]
    chain = "\n".join(["type filter hook input priority 0", *rules])
    return f"flush ruleset\ntable inet pod {{\nchain input {{\n{chain}\n}}\n}}\n"
