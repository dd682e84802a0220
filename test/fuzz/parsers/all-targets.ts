/** The parser fuzzers by name. */
import { backupFiles } from './backup-target.ts';
import { hpack, http2, protobuf } from './etcd-targets.ts';
import { importFiles } from './import-target.ts';
import { replication } from './replication-target.ts';
import type { Target } from './target.ts';
import { jsonPath, sql, types, sqlJson, locales } from './text-targets.ts';
import { copy, wire } from './wire-targets.ts';

export const TARGETS: Readonly<Record<string, Target>> = {
  backup: backupFiles,
  wire,
  http2,
  hpack,
  protobuf,
  sql,
  copy,
  replication,
  types,
  'json-path': jsonPath,
  'sql-json': sqlJson,
  locales,
  import: importFiles,
};
