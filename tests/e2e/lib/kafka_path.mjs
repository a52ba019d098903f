// The way of one peer to a broker, which a test can cut or stall while the other peers go on reading.
// A broker names its own address in its replies, so the path puts its own there.
import net from 'node:net';

const PRODUCE = 0; // API keys
const FETCH = 1;
const LIST_OFFSETS = 2;
const METADATA = 3;
const LATEST = Buffer.alloc(8, 0xff); // The time -1 asks for a partition's end, and -2 for its beginning.
const EARLIEST_BYTE = 0xfe;
const EARLIEST = Buffer.from([...LATEST.subarray(1), EARLIEST_BYTE]);

/** Calls @take with each request or response of @socket, length included. */
function onFrames(socket, take) {
  let rest = Buffer.alloc(0);
  socket.on('data', (bytes) => {
    rest = Buffer.concat([rest, bytes]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
      const size = 4 + rest.readUInt32BE();
      take(rest.subarray(0, size));
      rest = rest.subarray(size);
    }
  });
}

function addressBytes(host, port) {
  const bytes = Buffer.concat([Buffer.from(host), Buffer.alloc(4)]);
  bytes.writeUInt32BE(port, host.length);
  return bytes;
}

export class KafkaPath {
  #sockets = new Set();
  #held = []; // frames that wait, each a function that sends it
  #state = 'open';

  /** @bootstrap: of a Kafka with one node on this host. Sets .bootstrap, for the peer. */
  async start(bootstrap) {
    const [host, port] = bootstrap.split(':');
    const server = net.createServer({ noDelay: true }, (peer) => this.#accept(peer, host, Number(port)));
    await new Promise((resolve) => {
      server.listen(0, host, resolve);
    });
    server.unref();
    this.port = server.address().port;
    this.bootstrap = `${host}:${this.port}`;
    return this;
  }

  /** Ends all connections, and each new one. */
  cut() {
    this.#state = 'cut';
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Holds back further fetches. The broker still answers all else. */
  stall() {
    this.#state = 'stalled';
  }

  /** Holds back the questions for a partition's beginning. */
  delayBeginnings() {
    this.#state = 'beginnings';
  }

  get heldFrames() {
    return this.#held.length;
  }

  /** The broker writes records, but its acknowledgements wait, and so does all that follows them. */
  delayAcks() {
    this.#state = 'late';
  }

  /** The number of acknowledgements that delayAcks() has held back so far. */
  delayedAcks = 0;

  /** The number of requests for records so far. */
  fetches = 0;

  /** The number of requests for offsets so far, and performance.now() at the last. */
  offsetRequests = 0;
  offsetsAskedAt = 0;

  /** So many further questions for a partition's end get its beginning, as from a former leader that lacks all records. */
  staleEnds = 0;

  #makeStale(request) {
    const at = request.lastIndexOf(LATEST);
    const asksForEnd = at >= 0 && request[at + LATEST.length] !== EARLIEST_BYTE;
    if (!asksForEnd || this.staleEnds === 0) return;
    this.staleEnds--;
    request[at + LATEST.length - 1] = EARLIEST_BYTE;
  }

  /** Passes on the oldest frame that waits. */
  passOne() {
    this.#held.shift()();
  }

  open() {
    this.#state = 'open';
    for (const send of this.#held.splice(0)) send();
  }

  #accept(peer, host, port) {
    if (this.#state === 'cut') {
      peer.destroy();
      return;
    }
    const broker = net.connect({ host, port, noDelay: true });
    const asked = new Map(); // correlation id -> API key
    for (const socket of [peer, broker]) {
      this.#sockets.add(socket.unref());
      socket.on('error', () => {});
      socket.on('close', () => {
        this.#sockets.delete(socket);
        peer.destroy();
        broker.destroy();
      });
    }
    onFrames(peer, (request) => {
      const key = request.readInt16BE(4);
      asked.set(request.readInt32BE(8), key);
      if (key === FETCH) this.fetches++;
      if (key === LIST_OFFSETS) {
        this.offsetRequests++;
        this.offsetsAskedAt = performance.now();
        this.#makeStale(request);
      }
      const isDelayed = key === LIST_OFFSETS && this.#state === 'beginnings' && request.includes(EARLIEST);
      if (isDelayed || (key === FETCH && this.#state === 'stalled')) this.#held.push(() => broker.write(request));
      else broker.write(request);
    });
    let late = false;
    onFrames(broker, (response) => {
      const id = response.readInt32BE(4);
      const at = asked.get(id) === METADATA ? response.indexOf(addressBytes(host, port)) : -1;
      if (at >= 0) addressBytes(host, this.port).copy(response, at);
      late = this.#state === 'late' && (late || asked.get(id) === PRODUCE);
      if (late && asked.get(id) === PRODUCE) this.delayedAcks++;
      asked.delete(id);
      if (late) this.#held.push(() => peer.write(response));
      else peer.write(response);
    });
  }
}
