/** Records the messages between simulated nodes. */
import { must } from '../../base/assert.ts';
import { decodeMessage } from '../../cluster/raft/codec.ts';
import { commandKind } from '../../cluster/replica/command.ts';
import type { SentMessage } from '../../cluster/transport/transport.ts';
import type { EmbeddedCluster } from '../../src/app/sim/cluster.ts';

export interface LoggedMessage {
  readonly sentMs: number;
  readonly from: number;
  readonly to: number;
  /** The message's name, such as `clock.round`, `range reply` or `raft append`. */
  readonly type: string;
  /** The requests or log entries in the message, with their ranges. */
  readonly content: string;
}

/** Returns the messages that are sent while `work` runs. `onMessage` gets each one before its frame leaves. */
export async function logMessages(
  { machines, world }: EmbeddedCluster,
  work: () => Promise<unknown>,
  onMessage?: (message: LoggedMessage) => void,
): Promise<LoggedMessage[]> {
  const log: LoggedMessage[] = [];
  const add = (message: LoggedMessage): void => {
    log.push(message);
    onMessage?.(message);
  };
  /** The content of each call, by the calling node and the call's id. */
  const calls = new Map<string, string>();
  const stops = machines.map(({ id: from, node }) => {
    const { transport } = must(node);
    transport.onSent = ({ kind, to, name, id, body }: SentMessage): void => {
      let content = contentOf(body);
      if (kind === 'call') calls.set(`${from} ${id}`, content);
      const request = kind === 'reply' ? calls.get(`${to} ${id}`) : undefined;
      if (request !== undefined && request !== '') content += ` (to ${request})`;
      const type = kind === 'reply' ? `${name} reply` : name;
      add({ sentMs: world.nowMs, from, to, type, content });
    };
    const stopRaft = transport.watchRaft((to, range, bytes) => {
      const message = decodeMessage(bytes);
      const entries = message.kind === 'append' ? message.entries : [];
      const content = [`r${range}`, ...entries.map(({ data }) => commandKind(data))].join(' ');
      add({ sentMs: world.nowMs, from, to, type: `raft ${message.kind}`, content });
    });
    return (): void => {
      transport.onSent = undefined;
      stopRaft();
    };
  });
  await work().finally(() => stops.forEach((stop) => stop()));
  return log;
}

/** Lists the kinds and ranges in a message's body, which may be a batch. */
function contentOf(body: unknown): string {
  if (typeof body !== 'object' || body === null || body instanceof Uint8Array) return '';
  const { kind, rangeId } = body as { kind?: unknown; rangeId?: unknown };
  if (typeof kind === 'string') return typeof rangeId === 'number' ? `${kind} r${rangeId}` : kind;
  return Object.values(body).map(contentOf).filter(Boolean).join(', ');
}
