// The types of dunlin-client/server. Fields have the names of the HTTP API.

export type UserId = string | number | bigint;
/** A publish has no position if its message is not stored. */
export interface Position { offset?: number; epoch?: string }
/** Binary data arrives in base64, as `b64data`. */
export interface Payload { data?: any; b64data?: string }
export interface ClientInfo { user: string; client: string; conn_info?: any; chan_info?: any }
export interface Publication extends Payload { offset: number; time?: number; tags?: Record<string, string>; info?: ClientInfo }
export interface LastValue extends Omit<Publication, 'info'> { channel: string; epoch: string }
export interface Connection {
  user: string;
  conn_info?: any;
  state: { address: string; node: string; client_id?: string; num_channels: number; channels: string[] };
}
export interface PeerInfo {
  uid: string;
  name: string;
  version?: string;
  num_clients?: number;
  num_users?: number;
  num_channels?: number;
  num_subs?: number;
  uptime?: number;
}
export interface PublishFields {
  tags?: Record<string, string>;
  /** The default is a new random key. */
  idempotency_key?: string;
  version?: number;
  version_epoch?: string;
  skip_history?: boolean;
  retain?: boolean;
}
/** Give at least one field. A connection must match all that are given. */
export interface ClientSelection { user?: UserId; client?: string; session?: string }
/** Give one of `channel`, `prefix` and `pattern`. */
export interface ValueSelection { channel?: string; prefix?: string; pattern?: string; limit?: number; cursor?: string }
export interface SubscriptionFields { info?: unknown; data?: unknown; expire_at?: number; override?: Record<string, { value: boolean }> }

export interface Requests {
  publish: { channel: string } & Payload & PublishFields;
  broadcast: { channels: readonly string[] } & Payload & PublishFields;
  history: { channel: string; limit?: number; since?: Position; reverse?: boolean };
  history_remove: { channel: string };
  values: ValueSelection;
  values_remove: ValueSelection & { dry_run?: boolean; all?: boolean };
  presence: { channel: string };
  presence_stats: { channel: string };
  channels: { pattern?: string };
  connections: { user?: UserId; channel?: string; client_id?: string };
  info: Record<string, never>;
  subscribe: ClientSelection & SubscriptionFields & { channel: string; recover_since?: Position };
  unsubscribe: ClientSelection & { channel: string };
  disconnect: ClientSelection & { whitelist?: readonly string[]; disconnect?: { code?: number; reason?: string } };
  refresh: ClientSelection & { expired?: boolean; expire_at?: number; info?: unknown };
  rpc: { method: string; params?: unknown };
}

/** `partial` means that the result lacks the clients of a peer that did not reply. */
export interface Results {
  publish: Position;
  broadcast: { responses: { result: Position }[] };
  history: { publications: Publication[]; more?: boolean; gap?: boolean; epoch: string; offset: number };
  history_remove: Record<string, never>;
  values: { values: LastValue[]; cursor?: string; warning?: string };
  values_remove: { channels: string[]; cursor?: string; warning?: string };
  presence: { presence: Record<string, ClientInfo>; partial?: boolean };
  presence_stats: { num_clients: number; num_users: number; partial?: boolean };
  channels: { channels: Record<string, { num_clients: number }>; partial?: boolean };
  connections: { connections: Record<string, Connection>; partial?: boolean };
  info: { nodes: PeerInfo[]; partial?: boolean };
  subscribe: { num_clients: number };
  unsubscribe: { num_clients: number };
  disconnect: { num_clients: number };
  refresh: { num_clients: number };
  rpc: Payload;
}

export type Command = { [M in keyof Requests]: Pick<Requests, M> }[keyof Requests];

/** A call rejects with an ApiError unless all of it has succeeded. */
export interface Api {
  /** `data` is any JSON value, or bytes. */
  publish(channel: string, data: unknown, fields?: PublishFields): Promise<Position>;
  broadcast(channels: readonly string[], data: unknown, fields?: PublishFields): Promise<Results['broadcast']>;
  batch(commands: readonly Command[], fields?: { pipeline?: boolean }): Promise<{ replies: Partial<Results>[] }>;
  /** Without a `limit`, the result has only the channel's position. */
  history(channel: string, fields?: Omit<Requests['history'], 'channel'>): Promise<Results['history']>;
  historyRemove(channel: string): Promise<Results['history_remove']>;
  values(fields: Requests['values']): Promise<Results['values']>;
  valuesRemove(fields: Requests['values_remove']): Promise<Results['values_remove']>;
  presence(channel: string): Promise<Results['presence']>;
  presenceStats(channel: string): Promise<Results['presence_stats']>;
  channels(fields?: Requests['channels']): Promise<Results['channels']>;
  connections(fields?: Requests['connections']): Promise<Results['connections']>;
  info(): Promise<Results['info']>;
  subscribe(channel: string, fields: Omit<Requests['subscribe'], 'channel'>): Promise<Results['subscribe']>;
  unsubscribe(channel: string, fields: ClientSelection): Promise<Results['unsubscribe']>;
  disconnect(fields: Requests['disconnect']): Promise<Results['disconnect']>;
  refresh(fields: Requests['refresh']): Promise<Results['refresh']>;
  rpc(method: string, params?: unknown): Promise<Results['rpc']>;
  /** Calls any method by its name in the HTTP API. */
  call<M extends string>(method: M, fields?: Record<string, unknown>): Promise<M extends keyof Results ? Results[M] : any>;
  /** Waits for the running calls, and closes the connections. A later call opens new ones. */
  close(): Promise<void>;
}

type Pem = string | Uint8Array;
export interface ApiOptions {
  apiKey?: string;
  /** The time for a call with all its retries, in milliseconds: 20,000 by default, and at most 25,000. */
  timeout?: number;
  /** These are the contents of files, not their paths. */
  tls?: { ca?: Pem | Pem[]; cert?: Pem; key?: Pem; pfx?: Uint8Array; passphrase?: string };
}

type Server = string | { href: string };
export function createApi(servers: Server | readonly Server[], options?: ApiOptions): Api;

export class ApiError extends Error {
  private constructor();
  /** Nothing took effect, something may have, or some items did and the others were refused. */
  outcome: 'refused' | 'unknown' | 'partial';
  /** The API's error code, if a peer sent one. */
  code?: number;
  /** The HTTP status, if the request failed as a whole. */
  status?: number;
  channel?: string;
  idempotencyKey?: string;
  /** The failed channels of a broadcast, or the failed commands of a batch. */
  failures: (ApiError & { index: number })[];
  /** The result of a broadcast or batch, with null for each failure. */
  result?: { responses?: ({ result: Position } | null)[]; replies?: (Partial<Results> | null)[] };
}

export interface Claims extends SubscriptionFields {
  /** An anonymous user has ''. */
  sub: UserId;
  /** This claim makes the token a subscription token. */
  channel?: string;
  channels?: readonly string[];
  subs?: Record<string, SubscriptionFields>;
  exp?: number;
  [claim: string]: unknown;
}

/** Takes a secret, or a private key as PEM, KeyObject or CryptoKey. `expiresIn` is in seconds, by default 3,600. */
export function signToken(
  secretOrKey: Pem | { type: string },
  claims: Claims,
  options?: { expiresIn?: number; algorithm?: string; keyId?: string },
): Promise<string>;
