import type { Centrifuge, ClientInfo, StreamPosition } from 'centrifuge';
import type { ReactElement, ReactNode } from 'react';
import type { Message } from '../index.cjs';

/** Gives the hooks below it a client. If that is disconnected, it is connected for as long as it is provided. */
export function DunlinProvider(props: {
  /** Only some methods are named, because the SDK has another class for Protocol Buffers. */
  client: Pick<Centrifuge, 'connect' | 'disconnect' | 'presence'> | null | undefined;
  children?: ReactNode;
}): ReactElement;

/** The provider's client, for calls such as `publish`. */
export function useClient(): Centrifuge | null;

/** `code` is the protocol's or the SDK's. An error of the hooks themselves has none. */
export type ChannelError = Error & { code?: number };

export interface Status {
  /** In the state `subscribing`, the client keeps trying. In `unsubscribed`, it does not. */
  readonly state: 'subscribing' | 'subscribed' | 'unsubscribed';
  readonly error: ChannelError | null;
}

/** All hooks on a channel share these options of the SDK. */
export interface ChannelOptions {
  token?: string;
  getToken?: (context: { channel: string }) => Promise<string>;
  /** For your backend, if the peer asks it whether the client may subscribe. */
  data?: unknown;
  /** `false` saves the traffic of joins and leaves. */
  joinLeave?: boolean;
}

export interface ChannelMessage<T = any> extends Omit<Message<T>, 'epoch'> {
  channel: string;
  retained: boolean;
  tags?: Record<string, string>;
  /** The client that has published it, unless your backend did. */
  info?: ClientInfo;
}

export interface SubscriptionOptions<T = any> extends ChannelOptions {
  onMessage?: (message: ChannelMessage<T>) => void;
  /** Messages may be lost. Reload the state from your backend. */
  onGap?: (gap: { channel: string }) => void;
  /** The position to begin after. It is read once for each channel. */
  since?: StreamPosition;
}

export interface PresenceResult extends Status {
  /** One entry for each connection, sorted by user. */
  readonly clients: readonly ClientInfo[];
  /** One connection of each user. Anonymous clients are left out. */
  readonly users: readonly ClientInfo[];
  /** Whether the first list has arrived. */
  readonly ready: boolean;
}

export interface ValuesResult<T = any> extends Status {
  /** The newest data by the full name of its channel. A change makes a new map. */
  readonly values: ReadonlyMap<string, T>;
  /** False until all last values have arrived, at first and after a gap. */
  readonly ready: boolean;
}

/** Calls `onMessage` with each message of a channel or pattern. */
export function useSubscription<T = any>(channel: string | null | undefined, options?: SubscriptionOptions<T>): Status;

/** Who is subscribed to a channel. */
export function usePresence(channel: string | null | undefined, options?: ChannelOptions): PresenceResult;

/** The newest value of each channel that matches a pattern, or of one channel. */
export function useValues<T = any>(pattern: string | null | undefined, options?: ChannelOptions): ValuesResult<T>;
