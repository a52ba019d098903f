// Key pairs for tests. Node can deadlock if it collects the job that generated a key while it exports that
// key as a JWK. A key that was read from its encoding has no such job.
import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';

/** As generateKeyPairSync(). */
export function newKeyPair(type, options) {
  const { publicKey, privateKey } = generateKeyPairSync(type, {
    ...options,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  return { publicKey: createPublicKey(publicKey), privateKey: createPrivateKey(privateKey) };
}
