/**
 * The rule that every XX000 fails a fuzzer. A fuzzer reaches Quorate only through an `InternalErrors`, which sees each
 * error before any comparison can excuse it. That includes the statements that set up, shrink or explain a finding.
 */
import type { Sql } from '../../bench/driver/database.ts';
import { sqlStateOf } from '../../bench/driver/database.ts';
import type { Client } from './answer.ts';
import { INTERNAL } from './answer.ts';

export class InternalErrors {
  count = 0;
  readonly #print: (line: string) => void;
  readonly #printed = new Set<string>();

  /** `print` gets the first statement with each message. */
  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  watchClient(client: Client): Client {
    return {
      query: (text) => this.#watch(text, client.query(text)),
      copyIn: (text, data) => this.#watch(text, client.copyIn(text, data)),
      execute: (text, values) => this.#watch(text, client.execute(text, values)),
      parameterTypes: (text) => this.#watch(text, client.parameterTypes(text)),
      close: () => client.close(),
    };
  }

  watchSql(sql: Sql): Sql {
    return (text, ...values) => this.#watch(text, sql(text, ...values));
  }

  async #watch<T>(text: string, request: Promise<T>): Promise<T> {
    try {
      return await request;
    } catch (error) {
      // A session without the wire protocol throws an unexpected exception as it is.
      if ((sqlStateOf(error) ?? INTERNAL) === INTERNAL) this.#note(text, String(error));
      throw error;
    }
  }

  #note(text: string, message: string): void {
    this.count++;
    if (!this.#printed.has(message)) this.#print(`-- ${INTERNAL} (${message}) in: ${text}`);
    this.#printed.add(message);
  }
}
