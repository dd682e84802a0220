/** Statements about the members, asked of whichever node answers: nodes end while they are decommissioned. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { QueryResult, WireClient } from '../client/wire-client.ts';
import { must } from '../base/assert.ts';
import { ConfigError } from '../node/config.ts';
import { connectTo, describeError } from './client-connection.ts';

interface ShownMember {
  readonly replicas: number;
  /** Of a node that is dead neither may be known. */
  readonly isLeaving: boolean;
  readonly isStaying: boolean;
}

/** Another attempt, or another node, may do better. */
const PASSING: readonly unknown[] = ['40001', '40003', '57P01', '57P03', '58000'];
const ATTEMPTS_MAX = 10;
const ATTEMPT_MS = 300;

export class MemberSql {
  readonly #urls: () => readonly string[];
  #client: WireClient | undefined;

  constructor(urls: () => readonly string[]) {
    this.#urls = urls;
  }

  /** The statement may be run more than once. Throws `ConfigError`. */
  async ask(text: string): Promise<QueryResult> {
    for (let attempt = 0; ; attempt++) {
      try {
        const urls = this.#urls();
        this.#client ??= await connectTo(urls[attempt % urls.length] ?? '');
        return must((await this.#client.query(text))[0]);
      } catch (error) {
        this.close();
        const { severity, code } = error as { severity?: string; code?: string };
        const isFinal = severity !== undefined && !PASSING.includes(code);
        if (isFinal || attempt === ATTEMPTS_MAX) {
          throw error instanceof ConfigError ? error : new ConfigError(describeError(error));
        }
      }
      await sleep(ATTEMPT_MS);
    }
  }

  /** Undefined: it is no member. */
  async node(id: number): Promise<ShownMember | undefined> {
    const { columns, rows } = await this.ask('SHOW NODES');
    const row = rows.find(([first]) => first === String(id));
    if (row === undefined) return undefined;
    const state = row[columns.indexOf('state')];
    const replicas = Number(row[columns.indexOf('replicas')]);
    return { replicas, isLeaving: state === 'leaving', isStaying: state === 'active' };
  }

  close(): void {
    this.#client?.destroy();
    this.#client = undefined;
  }
}
