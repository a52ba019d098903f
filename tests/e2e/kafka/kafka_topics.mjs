// Topics and brokers as companies have them. A broker costs much to start, so all stories share one.
import { startKafka } from '../lib/kafka.mjs';
import { partitionStories } from './stories/partitions.mjs';
import { recordStories } from './stories/records.mjs';

const oauth = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule';
const kafka = await startKafka({
  sasl: true,
  set: {
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config': `${oauth} required unsecuredLoginStringClaim_sub="broker";`,
  },
});
if (!kafka.own) {
  console.log('skipped: KAFKA_BOOTSTRAP is set, and its listeners are not ours');
  process.exit(77);
}
recordStories(kafka);
partitionStories(kafka);
