// Requests to the backend, and the types of its responses.
import { UnauthorizedError, type StreamPosition } from 'centrifuge';

export type Session = { user: string; peers: string[] };
export type RoomInfo = { id: number; name: string; invited_by: string | null };
export type Message = { id: number; user: string; text: string; time: number };
export type Page = { messages: Message[]; more: boolean };
export type Latest = Page & { position: StreamPosition };

async function request<T>(path: string, init?: RequestInit): Promise<T> {
  const response = await fetch(`/api${path}`, { ...init, signal: AbortSignal.timeout(15_000) });
  if (response.ok) return response.json();
  const { detail } = await response.json().catch(() => ({ detail: `The server responded with ${response.status}.` }));
  // If getToken throws an UnauthorizedError, the SDK gives up. After any other error, it retries.
  throw [401, 403].includes(response.status) ? new UnauthorizedError(detail) : new Error(detail);
}

export const get = <T>(path: string) => request<T>(path);

export function post<T = void>(path: string, body: object = {}) {
  const headers = { 'Content-Type': 'application/json', 'X-Requested-With': 'fetch' };
  return request<T>(path, { method: 'POST', headers, body: JSON.stringify(body) });
}

/** Repeats a GET until it succeeds or is refused. An effect returns the result, which cancels it. */
export function load<T>(path: string, onLoad: (result: T) => void, onRefusal?: () => void) {
  let cancelled = false;
  async function attempt() {
    if (cancelled) return;
    try {
      const result = await get<T>(path);
      if (!cancelled) onLoad(result);
    } catch (error) {
      if (!(error instanceof UnauthorizedError)) setTimeout(attempt, 1000 + Math.random() * 2000);
      else if (!cancelled) onRefusal?.();
    }
  }
  attempt();
  return () => void (cancelled = true);
}
