/** The rules for indexes with pgvector's methods, `hnsw` and `ivfflat`. Both are implemented by sql/exec/nearest. */
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Metric } from '../../extensions/vector/distances.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { catalogNameOf } from '../../types/type-registry.ts';
import type { IndexDescriptor } from '../descriptors.ts';

/** These are pgvector's limits, so that a schema can move back to PostgreSQL. */
const INDEXED_DIMENSIONS_MAX: Readonly<Record<string, number>> = {
  vector: 2000,
  halfvec: 4000,
  bit: 64_000,
};

export function isVectorIndex({ method }: { readonly method?: string | undefined }): boolean {
  return method === 'hnsw' || method === 'ivfflat';
}

/** An operator class is named like `vector_cosine_ops`. The only default class is Euclidean. */
export function metricOf({ columns }: IndexDescriptor): Metric {
  return (columns[0]?.operatorClass?.name?.split('_')[1] ?? 'l2') as Metric;
}

export function requireIndexableVector(method: string, type: SqlType): void {
  if (type.modifier < 0) throw invalidParameterValue('column does not have dimensions');
  const most = INDEXED_DIMENSIONS_MAX[catalogNameOf(type)] ?? Infinity;
  if (type.modifier <= most) return;
  const message = `column cannot have more than ${most} dimensions for ${method} index`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}
