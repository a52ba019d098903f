// Simulated sensors that publish by MQTT. Each leaves a retained will, which marks it as offline.
import mqtt from 'mqtt';

const { BROKERS = 'mqtt://127.0.0.1:1883,mqtt://127.0.0.1:1884,mqtt://127.0.0.1:1885' } = process.env;
const brokers = BROKERS.split(',').map((url) => new URL(url));
const COUNT = 24;

/** @param {string} name @param {URL[]} known the peers that the sensor tries in turn */
function startSensor(name, known) {
  const status = (/** @type {object} */ fields) => JSON.stringify({ ...fields, peers: known.length });
  const client = mqtt.connect({
    servers: known.map(({ hostname, port }) => ({ host: hostname, port: Number(port) })),
    clientId: name,
    keepalive: 5,
    will: { topic: `sensors/${name}/status`, payload: status({ online: false }), qos: 1, retain: true },
  });
  client.on('connect', () => {
    client.publish(`sensors/${name}/status`, status({ online: true, port: client.options.port }), { qos: 1, retain: true });
  });
  client.on('error', () => {}); // it tries again every second

  let celsius = 18 + Math.random() * 6;
  setInterval(() => {
    celsius += (Math.random() - 0.5) * 0.4;
    if (client.connected) client.publish(`sensors/${name}/celsius`, celsius.toFixed(1), { retain: true });
  }, 1000);
}

// The first half knows all peers. The second half knows only one, as much firmware does.
for (let i = 0; i < COUNT; i++) {
  const inTurn = brokers.map((_, step) => brokers[(i + step) % brokers.length]);
  startSensor(`room-${String(i + 1).padStart(2, '0')}`, i < COUNT / 2 ? inTurn : inTurn.slice(0, 1));
}
console.log(`${COUNT} sensors are running. Ctrl-C cuts their power.`);
