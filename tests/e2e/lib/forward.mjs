// One address for several peers, as a balancer has: each connection goes to the next peer that takes it. For SDKs that
// know one address only. It looks at no byte, so TLS passes too.
import net from 'node:net';

/** @ports: of the peers. Returns { port, cut, close }; cut() ends all present connections. */
export async function forward(ports) {
  const sockets = new Set();
  let turn = 0;

  function connect(client, tries) {
    if (tries === 0) {
      client.destroy();
      return;
    }
    const peer = net.connect(ports[turn++ % ports.length], '127.0.0.1');
    const gone = () => connect(client, tries - 1);
    peer.once('error', gone);
    peer.once('connect', () => {
      peer.off('error', gone);
      sockets.add(peer);
      client.pipe(peer).pipe(client);
      for (const [one, other] of [
        [client, peer],
        [peer, client],
      ]) {
        one.on('error', () => {});
        one.once('close', () => {
          sockets.delete(one);
          other.destroy();
        });
      }
    });
  }

  const server = net.createServer((client) => {
    sockets.add(client);
    client.on('error', () => {});
    connect(client, ports.length);
  });
  await new Promise((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  const cut = () => sockets.forEach((socket) => socket.destroy());
  return {
    port: server.address().port,
    cut,
    close() {
      server.close();
      cut();
    },
  };
}
