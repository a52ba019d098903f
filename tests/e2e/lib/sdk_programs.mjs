// The programs in ../sdk, one for each official SDK; ../protocol/sdks.mjs says how they are used.
import { fileURLToPath } from 'node:url';

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const built = here('../../../build/sdk');

export const FRAMINGS = { js: ['json', 'protobuf'], python: ['json', 'protobuf'], go: ['json', 'protobuf'], java: ['protobuf'] };

/** The command of each language. */
export function sdkPrograms(javaOptions = []) {
  return {
    js: [process.execPath, here('../sdk/client.mjs')],
    python: [`${built}/python/bin/python`, here('../sdk/client.py')],
    go: [`${built}/go-client`],
    java: ['java', '-Xmx64m', ...javaOptions, '-cp', `${built}/java:${built}/java/libs/*`, 'SdkClient'],
  };
}
