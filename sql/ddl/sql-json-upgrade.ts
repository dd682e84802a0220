/** Keeps SQL/JSON out of stored definitions during a rolling upgrade, because the previous release cannot parse it. */
import type { Steps } from '../../base/steps.ts';
import { SINCE } from '../../base/version.ts';
import { requireUpgraded } from '../errors/upgraded.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { isSqlJsonCall } from '../parser/ast/json-calls.ts';
import { routinesNamed } from './names/overloads.ts';
import type { SchemaEditor } from './schema-editor.ts';

export function* requireStorableJson(editor: SchemaEditor, statement: object): Steps<void> {
  const version = editor.ports.clusterVersion();
  if (version >= SINCE.newerSql) return;
  const nodes: unknown[] = [statement];
  for (const node of nodes) {
    if (typeof node !== 'object' || node === null) continue;
    if (yield* isSqlJson(editor, node as Expr))
      requireUpgraded(version, 'SQL/JSON in a definition');
    for (const part of Object.values(node)) nodes.push(part);
  }
}

function* isSqlJson(editor: SchemaEditor, expr: Expr): Steps<boolean> {
  if (expr.kind !== 'function call' || !isSqlJsonCall(expr)) return expr.kind === 'is json';
  if (expr.json !== undefined) return true;
  // The previous release reads `json(x)` as a cast.
  return expr.name !== 'json' && (yield* routinesNamed(editor, undefined, expr.name)).length === 0;
}
