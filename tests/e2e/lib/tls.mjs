// Certificates for tests: each signs itself, and this process trusts those that it made.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import tls from 'node:tls';
import { LIBRARY } from '../../chaos/skew.mjs';

const trusted = [];
const create = tls.createSecureContext;
// Only our own certificates are trusted. Otherwise Debian's Node reads the system's authorities for each connection.
tls.createSecureContext = (options) => create(trusted.length > 0 ? { ...options, ca: options?.ca ?? trusted } : options);

const LOCAL = ['DNS:localhost', 'IP:127.0.0.1'];

/** Files in @dir: { cert, key }. @names: as in a certificate, such as "DNS:one.test". Its @days began @ageDays ago. */
export function makeCertificate(dir, name = 'server', { names = LOCAL, days = 30, ageDays = 0 } = {}) {
  const cert = join(dir, `${name}.pem`);
  const key = join(dir, `${name}.key`);
  const words = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  words.push('-keyout', key, '-out', cert, '-days', `${days}`, '-subj', '/CN=a test');
  words.push('-addext', `subjectAltName=${names.join(',')}`);
  // The command faketime would fail where a killed process with the same id has left its files. The library goes on.
  const clock = ageDays > 0 ? { LD_PRELOAD: LIBRARY, FAKETIME: `-${ageDays}d` } : {};
  execFileSync('openssl', words, { env: { ...process.env, ...clock }, stdio: ['ignore', 'ignore', 'pipe'] });
  trusted.push(readFileSync(cert, 'utf8'));
  return { cert, key };
}
