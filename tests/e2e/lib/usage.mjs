// What a peer's process has used, as /proc tells it.
import { readFileSync, readdirSync } from 'node:fs';

/** Processor time of all its threads. Only those that look up names ever end, and they use little. */
export function cpuMs({ process: { pid } }) {
  const ns = (thread) => {
    try {
      return Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]);
    } catch {
      return 0;
    }
  };
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + ns(thread), 0) / 1e6;
}

/** Processor time of its thread with @name. */
export function threadCpuMs({ process: { pid } }, name) {
  const read = (thread, file) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8');
  const thread = readdirSync(`/proc/${pid}/task`).find((one) => read(one, 'comm').trim() === name);
  return Number(read(thread, 'schedstat').split(' ')[0]) / 1e6;
}

export const openFiles = ({ process: { pid } }) => readdirSync(`/proc/${pid}/fd`).length;

export const residentMb = ({ process: { pid } }) =>
  Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1000;
