/** The settings of vector indexes, with pgvector's names and ranges. */
import { type SettingDefinition, bool, enumerated, integer, real } from './setting-kinds.ts';

export const VECTOR_SETTINGS: readonly SettingDefinition[] = [
  bool('enable_indexscan', 'on'),
  integer('hnsw.ef_search', '40', 1, 1000),
  enumerated('hnsw.iterative_scan', 'off', ['off', 'relaxed_order', 'strict_order']),
  integer('hnsw.max_scan_tuples', '20000', 1, 2 ** 31 - 1),
  real('hnsw.scan_mem_multiplier', '1', 1, 1000),
  enumerated('ivfflat.iterative_scan', 'off', ['off', 'relaxed_order']),
  integer('ivfflat.max_probes', '32768', 1, 32_768),
  integer('ivfflat.probes', '1', 1, 32_768),
];
