// Names as a client elsewhere sees them: answers of the cluster's own name servers, in the order they give.
// Why not the system's resolver: it may not know them, as on the host of virtual machines; and on the peers'
// own subnet it sorts the addresses by likeness to its own (RFC 6724, rule 9), so all clients would begin
// at the same peer.
import dns from 'node:dns';
import net from 'node:net';

const ANSWER_MS = 300; // then the next server is asked

/** From now on every connection of this process finds its address by asking @servers. */
export function askNames(servers) {
  const resolver = new dns.Resolver({ timeout: ANSWER_MS, tries: 2 });
  const system = dns.lookup;
  const family = net.isIP(servers[0]); // a network has one family
  resolver.setServers(servers);
  dns.lookup = (name, options, callback) => {
    if (net.isIP(name) !== 0 || name === 'localhost') return system(name, options, callback);
    const { all } = options;
    return resolver.resolve(name, family === 6 ? 'AAAA' : 'A', (error, addresses) => {
      if (error) callback(error);
      else if (all) callback(null, addresses.map((address) => ({ address, family })));
      else callback(null, addresses[0], family);
    });
  };
}
