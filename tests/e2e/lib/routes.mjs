// Clusters with routes between MQTT and Kafka, and what their peers say of them.
import { planMqtt, startMqtt } from './mqtt.mjs';
import { until } from './wait.mjs';

export const SOON = 60_000;

const withRoutes = (brokers, routes, { config, ...options } = {}) =>
  ({ ...options, config: { client: { insecure: true }, ...config, kafka: { brokers: brokers.split(','), ...config?.kafka }, mqtt: routes } });

/** @routes: to_kafka, from_kafka and other keys of `mqtt`. The other options are those of planMqtt(). */
export const startRoutes = (brokers, routes, options) => startMqtt(withRoutes(brokers, routes, options));
export const planRoutes = (brokers, routes, options) => planMqtt(withRoutes(brokers, routes, options));

const sampleIn = (text, name, metric) =>
  Number(text.match(new RegExp(`^dunlin_route_${metric}\\{route="${name}".*\\} (\\d+)$`, 'm'))?.[1] ?? 0);

/** The sample of dunlin_route_@metric for the route @name at @peer, or 0 if the peer does not answer. */
export async function routeMetric(peer, name, metric) {
  return sampleIn(await peer.metrics().catch(() => ''), name, metric);
}

/** Waits until one of @peers holds the route, and returns it. */
export const holderOf = (peers, name) =>
  until(`a holder of ${name}`, SOON, async () => {
    for (const peer of peers) if (peer.running && (await routeMetric(peer, name, 'held')) === 1) return peer;
    return undefined;
  });

/** Waits until the route has no lag. One response must say both, because a peer that has just lost it has no lag either. */
export const drained = (peers, name, ms = SOON) =>
  until(`${name} has no lag`, ms, async () => {
    const text = await (await holderOf(peers, name)).metrics().catch(() => '');
    return sampleIn(text, name, 'held') === 1 && sampleIn(text, name, 'lag') === 0;
  }, { every: 200 });

/** Waits until the holder has reported at least @count losses, and returns their number. */
export const lossesReach = (peers, name, count) =>
  until(`${count} losses of ${name}`, SOON, async () => {
    const losses = await routeMetric(await holderOf(peers, name), name, 'losses');
    return losses >= count && losses;
  });
