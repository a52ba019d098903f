// Signs connection and subscription tokens.
import { Buffer } from 'node:buffer';
import { KeyObject, createPrivateKey, createSecretKey } from 'node:crypto';
import { types } from 'node:util';
import { checkNames } from './error.js';

/** @type {Record<string, string>} */
const ALGORITHMS = { secret: 'HS256', rsa: 'RS256', prime256v1: 'ES256', secp384r1: 'ES384', secp521r1: 'ES512', ed25519: 'EdDSA' };

/** A missing id must not become the user "undefined", or an anonymous one. @param {unknown} id @param {string} field */
export function userId(id, field) {
  if (typeof id === 'string' || typeof id === 'bigint' || Number.isSafeInteger(id)) return String(id);
  throw new TypeError(`${field} must be a user's id, as a string or an integer; an anonymous user has ''`);
}

// In milliseconds this is the year 2001. In seconds it is far beyond the year 9999.
const TOO_FAR = 1e12;

/** A peer refuses a token with a date in milliseconds. @param {Record<string, any>} payload */
function checkDates(payload) {
  for (const terms of [payload, ...Object.values(payload.subs ?? {})])
    for (const claim of ['exp', 'expire_at', 'nbf'])
      if (Number(terms?.[claim]) >= TOO_FAR) throw new TypeError(`${claim} must be seconds since 1970, not milliseconds`);
}

/** @param {any} given @returns {KeyObject} */
function readKey(given) {
  if (types.isKeyObject(given)) return given;
  if (types.isCryptoKey(given)) return KeyObject.from(given);
  const bytes = typeof given === 'string' || types.isUint8Array(given) ? Buffer.from(given) : Buffer.alloc(0);
  if (bytes.includes('-----BEGIN ')) {
    try {
      return createPrivateKey(bytes);
    } catch {
      throw new TypeError('the PEM text is no private key, or is encrypted; decrypt it with createPrivateKey()');
    }
  }
  // The peers also drop the line break with which a secret's file ends.
  const secret = bytes.toString('latin1').replace(/[\r\n]+$/, '');
  if (secret === '') throw new TypeError("the secret is missing; give the peers' token.hmac_secret, or a private key");
  return createSecretKey(secret, 'latin1');
}

// package.json allows any version, so that npm does not reject an application that has an old one for other purposes.
async function loadJose() {
  const advice = 'signToken needs the package jose, version 4 or later: npm install jose (in Jest: jose@5)';
  let jose;
  try {
    jose = await import('jose');
  } catch (cause) {
    throw new Error(advice, { cause });
  }
  if (!jose.SignJWT) throw new Error(advice);
  return jose;
}

/**
 * @param {unknown} secretOrKey @param {Record<string, any>} claims
 * @param {{ expiresIn?: number, algorithm?: string, keyId?: string }} options
 */
export async function signToken(secretOrKey, claims, options = {}) {
  checkNames('option of signToken', options, ['expiresIn', 'algorithm', 'keyId']);
  const { expiresIn = 3600, algorithm, keyId } = options;
  const sub = userId(claims?.sub, 'sub');
  if ('channel' in claims && (typeof claims.channel !== 'string' || claims.channel === ''))
    throw new TypeError('channel must be the name of a channel; a connection token has no such claim');
  if (!Number.isFinite(expiresIn) || expiresIn <= 0) throw new TypeError('expiresIn must be a number of seconds above 0');
  if (claims.exp !== undefined && options.expiresIn !== undefined) throw new TypeError('give either exp or expiresIn');
  const key = readKey(secretOrKey);
  const alg = algorithm ?? ALGORITHMS[key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? key.type];
  if (!alg || key.type === 'public') throw new TypeError('the key must be a private key of RSA, P-256, P-384, P-521 or Ed25519');
  const now = Date.now() / 1000;
  // By iat, the repeats of an earlier logout know that they must spare this token.
  const payload = { ...claims, sub, iat: claims.iat ?? Math.floor(now), exp: claims.exp ?? Math.ceil(now + expiresIn) };
  checkDates(payload);
  const { SignJWT } = await loadJose();
  return new SignJWT(payload).setProtectedHeader({ alg, typ: 'JWT', kid: keyId }).sign(key);
}
