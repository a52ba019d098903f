/** `'wss://HOST[:PORT]'`, or with a weight. A server of weight 2 is chosen twice as often as one of
 *  weight 1 (the default), a server of weight 0 only if no other answers. In Node, the addresses of a name
 *  are servers of their own, which share its weight. */
export type Server = string | { url: string; weight?: number };

/** The servers, or a function that gets them; it is called again when the list is 30 s old and a
 *  server is needed. */
export type ServerList = Server | Server[] | (() => Server[] | Promise<Server[]>);

export interface ReturnOptions {
  /** After a loss the client goes elsewhere, and later back to its own server, at a random moment within so many
   *  milliseconds (300000, five minutes). `false`: never. It stays while a reconnect could lose messages. */
  returnWithin?: number | false;
}

export interface PingOptions {
  /** How often the server is to show that it lives: whole seconds, in milliseconds (1000 if there are several servers,
   *  or if a browser reaches a name without a proxy).
   *  `false`: as often as the server chooses. */
  pingInterval?: number | false;
}

type SdkClass = new (endpoint: string, options?: any) => any;

export interface ClientOptions extends ReturnOptions, PingOptions {
  /** Whether subscriptions ask for recovery (true). A subscription's own option `recoverable` overrides this. */
  recoverable?: boolean;
  /** The transports to try at each server, the preferred one first (only `websocket`). */
  transports?: readonly ('websocket' | 'http_stream' | 'sse')[];
  /** Says which messages are lost and why, before the SDK reports `recovered: false`. */
  onGap?: (gap: Gap & { channel: string }) => void;
}

/** `new Centrifuge(...)` for several servers, which goes on at the `resumeToken()` of an earlier client.
 *  `resume` is `null` or empty the first time. */
export function createClient<C extends SdkClass>(
  Centrifuge: C,
  servers: ServerList | { transport: string; endpoint: string }[],
  options: ConstructorParameters<C>[1] & ClientOptions & { resume: string | null },
): InstanceType<C> & { resumeToken(): string };

/** `new Centrifuge(...)` for several servers. @options are those of the SDK, and ours. */
export function createClient<C extends SdkClass>(
  Centrifuge: C,
  servers: ServerList | { transport: string; endpoint: string }[],
  options?: ConstructorParameters<C>[1] & ClientOptions,
): InstanceType<C>;

/** A message; `epoch` and `offset` are missing in channels without history, and in some messages of trees and patterns. */
export interface Message<T = any> {
  data: T;
  /** With a Kafka pattern over several partitions, it differs in each message. That is no gap. */
  epoch?: string;
  offset?: number;
  /** In a tree, or with a Kafka pattern: the channel that it was published to. */
  channel?: string;
  /** In a tree, or with a Kafka pattern: whether it is a last value, which was published before the subscription began. */
  retained?: boolean;
  /** The channel's last value was deleted, or has expired. `data` is null. */
  deleted?: true;
  /** This message completes the last values, but some messages before it were left out. Keep your state. */
  skipped?: true;
  /** In a tree, or for a Kafka pattern: the payload is not JSON, so `data` is a string in this encoding. */
  encoding?: 'text' | 'base64';
}

/** Reads the SDK's event `publication`, whose own `channel` is the pattern if the subscription is to one. */
export function messageOf<T = any>(publication: {
  channel: string;
  data: T;
  offset?: number;
  tags?: Record<string, string>;
}): Omit<Message<T>, 'epoch'> & { channel: string; retained: boolean };

/** The messages `from` to `to` cannot be had any more. */
export interface Gap {
  from: number;
  to: number;
  reason: string;
}

export interface Handlers<T = any> {
  message?: (message: Message<T>) => void;
  gap?: (gap: Gap) => void;
  /** The server API sent this client away; the stream is closed. */
  disconnect?: (why: { code: number; reason?: string }) => void;
  /** The stream has begun at this server, at first or after a move. `address` is set if the client chose one of a name's. */
  open?: (at: { server: string; address?: string }) => void;
  /** A server was lost or did not answer; another one is tried without your doing. */
  error?: (failure: { error: Error & { status?: number }; server?: string; address?: string }) => void;
}

export interface EventsOptions extends ReturnOptions, PingOptions {
  /** A client token, or a function that gets one for each connection. */
  token?: string | (() => string | Promise<string>);
  /** Continue after this position: the `lastEventId` of an earlier stream. */
  lastEventId?: string;
  /** `false`: after a reconnect, go on with new messages, and report no gap. */
  recoverable?: boolean;
  /** Mark a plain channel's deletions at peers of release 0.5.0 too. This changes the form of `lastEventId`. */
  deletions?: boolean;
  /** The class to use where there is no global `EventSource`, as in Node. */
  eventsource?: any;
}

export interface EventStream {
  /** The position reached. */
  readonly lastEventId: string;
  close(): void;
}

/** Subscribes to @channel, which may be a pattern, by Server-Sent Events. */
export function events<T = any>(
  servers: ServerList,
  channel: string,
  handlers?: Handlers<T>,
  options?: EventsOptions,
): EventStream;
