// A TCP relay that holds all bytes back for a while, in both directions: a long link without netem.
import net from 'node:net';

function relay(from, to, delayMs) {
  from.setNoDelay(true);
  from.on('data', (bytes) => setTimeout(() => to.write(bytes), delayMs));
  from.on('error', () => {});
  from.on('close', () => setTimeout(() => to.destroy(), delayMs));
}

/** Listens on @port and relays to @target, @delayMs each way. Returns the server. */
export async function delayed(port, target, delayMs) {
  const server = net.createServer((near) => {
    const far = net.connect(target, '127.0.0.1');
    relay(near, far, delayMs);
    relay(far, near, delayMs);
  });
  await new Promise((resolve) => {
    server.listen(port, '127.0.0.1', resolve);
  });
  return server.unref();
}
