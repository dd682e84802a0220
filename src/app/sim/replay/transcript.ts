/** Records the most recent statements of a simulated cluster's clients, and the answers to them. */
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { StateTable } from '../../console/replay.ts';
import type { SimClient } from '../client.ts';
import type { EmbeddedCluster } from '../cluster.ts';
import type { Result } from '../collecting-sink.ts';

interface Exchange {
  readonly client: SimClient;
  readonly text: string;
  answer: string | undefined;
}

const LOST = 'connection lost';
const KEPT_MAX = 6;
/** Statements and answers are truncated to this many characters. */
const CHARS_MAX = 160;

export class Transcript {
  /** Display names of clients. Unnamed clients become `client 1`, `client 2` and so on. */
  readonly names = new WeakMap<SimClient, string>();
  onAsked: ((exchange: Exchange) => void) | undefined;
  /** Time of the last answer, and the last query of that answer's client that returned a result set. */
  answered: { readonly atMs: number; readonly read: Exchange | undefined } | undefined;
  readonly #reads = new WeakMap<SimClient, Exchange>();
  /** Recent exchanges, oldest first. An exchange moves to the end when it is answered. */
  #latest: readonly Exchange[] = [];
  #clientCount = 0;

  constructor(cluster: EmbeddedCluster) {
    cluster.onStatement = (client, text) => {
      const exchange: Exchange = { client, text: shortened(text), answer: undefined };
      this.#keep(exchange);
      this.onAsked?.(exchange);
      return (outcome) => {
        exchange.answer = shortened(describeAnswer(outcome));
        const hasRead = !(outcome instanceof Error) && outcome.at(-1)?.columns !== undefined;
        if (hasRead) this.#reads.set(client, exchange);
        this.answered = { atMs: cluster.world.nowMs, read: this.#reads.get(client) };
        this.#keep(exchange);
      };
    };
  }

  #keep(exchange: Exchange): void {
    this.#latest = [...this.#latest.filter((each) => each !== exchange), exchange].slice(-KEPT_MAX);
  }

  /** Returns a client's label, such as `Ann at node 1`. */
  labelOf(client: SimClient): string {
    const name = this.names.getOrInsertComputed(client, () => `client ${++this.#clientCount}`);
    return `${name} at node ${client.node}`;
  }

  board(): StateTable {
    const rows = this.#latest.map(({ client, text, answer }) => [
      this.labelOf(client),
      text,
      answer ?? (client.isLost ? LOST : 'waiting …'),
    ]);
    return { title: 'Recent client statements', columns: ['Client', 'Statement', 'Result'], rows };
  }
}

/** Formats an outcome: the error, the rows of the last statement, or its command tag if it returned no rows. */
export function describeAnswer(outcome: readonly Result[] | Error): string {
  if (outcome instanceof SqlError) return `ERROR ${outcome.sqlState}: ${outcome.message}`;
  if (outcome instanceof Error) return outcome.name === 'ConnectionLost' ? LOST : String(outcome);
  const { rows = [], tag = '' } = outcome.at(-1) ?? {};
  if (rows.length === 0) return tag;
  return rows.map((row) => row.map((value) => value ?? 'NULL').join(' ')).join(', ');
}

export function shortened(text: string): string {
  return text.length > CHARS_MAX ? `${text.slice(0, CHARS_MAX - 1)}…` : text;
}
