/** Sequences in the system catalogs, apart from what they share with the other relations. */
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { Introspection } from '../../pg-catalog/introspection.ts';
import { NO_INTROSPECTION } from '../../pg-catalog/introspection.ts';
import type { RelationFacts } from '../../pg-catalog/relation-facts.ts';
import { ofRelations } from '../../pg-catalog/row-sources.ts';

export const SEQUENCE_INTROSPECTION: Introspection = {
  ...NO_INTROSPECTION,
  rows: { pg_sequence: [ofRelations(sequenceRows)] },
};

function* sequenceRows({ relation: sequence }: RelationFacts): Iterable<SystemRow> {
  if (sequence.kind !== 'sequence') return;
  yield {
    seqrelid: sequence.id,
    seqtypid: sequence.type.oid,
    seqstart: sequence.start,
    seqincrement: sequence.increment,
    seqmax: sequence.max,
    seqmin: sequence.min,
    seqcache: sequence.cache,
    seqcycle: sequence.cycles,
  };
}
