/** The `vector` extension, known as pgvector. Its index is in sql/exec/nearest. */
import { BIT } from '../../types/modules/bit-string.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { Extension, ExtensionClass } from '../extension.ts';
import { castsOf } from './casts.ts';
import { HALF, SINGLE, denseModule } from './dense.ts';
import type { Metric } from './distances.ts';
import { vectorRoutines } from './functions.ts';
import { SPARSE_MODULE } from './sparse.ts';

const FIRST_CLASS_OID = 11_500;

const TYPES = [
  { ...denseModule(SINGLE), casts: castsOf('vector') },
  { ...denseModule(HALF), casts: castsOf('halfvec') },
  { ...SPARSE_MODULE, casts: castsOf('sparsevec') },
];
const BITS = { name: 'bit', type: BIT };

function distanceClasses(
  method: string,
  types: readonly { readonly name: string; readonly type: SqlType }[],
  metrics: readonly Metric[],
): Omit<ExtensionClass, 'oid'>[] {
  return types.flatMap(({ name, type }) =>
    metrics.map((metric) => {
      const isDefault = method === 'ivfflat' && name === 'vector' && metric === 'l2';
      return { method, name: `${name}_${metric}_ops`, type, isDefault, keys: 'none' };
    }),
  );
}

export const VECTOR_EXTENSION: Extension = {
  name: 'vector',
  version: '0.8.1',
  comment: 'vector data type and ivfflat and hnsw access methods',
  isTrusted: true,
  types: TYPES,
  routines: vectorRoutines,
  // OIDs are assigned by position, so add new classes at the end.
  operatorClasses: [
    ...TYPES.map(({ name, type }) => ({
      method: 'btree',
      name: `${name}_ops`,
      type,
      isDefault: true,
      keys: 'value' as const,
    })),
    ...distanceClasses('hnsw', TYPES, ['l2', 'ip', 'cosine', 'l1']),
    ...distanceClasses('hnsw', [BITS], ['hamming', 'jaccard']),
    ...distanceClasses('ivfflat', [SINGLE, HALF], ['l2', 'ip', 'cosine']),
    ...distanceClasses('ivfflat', [BITS], ['hamming']),
  ].map((each, i) => ({ ...each, oid: FIRST_CLASS_OID + i })),
};
