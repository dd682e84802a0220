/** Copies the positions of sequences, which logical replication does not carry. */
import { quoteLiteral } from '../../../sql/parser/print/print.ts';
import type { Relation } from './relations.ts';
import { listRelations, namesOf } from './relations.ts';
import type { Queries } from './server.ts';

const SEQUENCES_PER_QUERY = 200;

/**
 * Copies the sequences that both databases have. A cut-over calls `copy` before and during the write pause, so that the
 * pause has to set only the sequences that were used in between.
 */
export class SequenceCopier {
  readonly #from: Queries;
  readonly #to: Queries;
  readonly sequences: readonly Relation[];
  /** The names of the sequences that the target lacks. */
  readonly missing: readonly string[];

  private constructor(from: Queries, to: Queries, all: readonly Relation[], present: Set<string>) {
    this.#from = from;
    this.#to = to;
    this.sequences = all.filter(({ name }) => present.has(name));
    this.missing = namesOf(all).filter((name) => !present.has(name));
  }

  static async between(from: Queries, to: Queries): Promise<SequenceCopier> {
    const present = new Set(namesOf(await listRelations(to, "relkind = 'S'")));
    return new SequenceCopier(from, to, await listRelations(from, "relkind = 'S'"), present);
  }

  async copy(signal: AbortSignal): Promise<void> {
    for (let start = 0; start < this.sequences.length; start += SEQUENCES_PER_QUERY) {
      signal.throwIfAborted();
      const batch = this.sequences.slice(start, start + SEQUENCES_PER_QUERY);
      const reads = batch.map(
        ({ sql }, i) => `SELECT ${i} AS i, last_value || ', ' || is_called AS state FROM ${sql}`,
      );
      const read = (server: Queries): Promise<Record<'state', string>[]> =>
        server.rows<'state'>(`${reads.join(' UNION ALL ')} ORDER BY i`);
      const [wanted, found] = await Promise.all([read(this.#from), read(this.#to)]);
      const writes = batch.flatMap(({ sql }, i) => {
        const state = wanted[i]?.state;
        return state === found[i]?.state ? [] : `setval(${quoteLiteral(sql)}, ${state})`;
      });
      if (writes.length > 0) await this.#to.run(`SELECT ${writes.join()}`);
    }
  }
}
