/** VACUUM and ANALYZE. VACUUM has all nodes free what `--history` has passed, of whichever table. */
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { RelationDescriptor } from '../../catalog/descriptors.ts';
import type { Analyze, Vacuum } from '../../parser/ast-statement.ts';
import type { SessionContext } from '../session-context.ts';
import { mustExist, withCatalog } from '../table-lookup.ts';
import { mayMaintain, owns } from './rights-checks.ts';
import { runSchemaStatement } from './schema-statements.ts';
import type { Job, RunMode } from './statement-runner.ts';

export function* maintain(
  ctx: SessionContext,
  job: Job,
  { kind, options, tables }: Analyze | Vacuum,
  mode: RunMode,
): Steps<void> {
  const relations: RelationDescriptor[] = [];
  yield* mustExist(ctx, tables, (relation) => {
    if (mayMaintain(ctx, relation, kind)) relations.push(relation);
  });
  const isOff = (value = 'on'): boolean => /^(false|off|0)$/i.test(value);
  const isAnalyzing =
    kind === 'analyze' || options.some(({ name, value }) => name === 'analyze' && !isOff(value));
  const isSkipped = tables.length > 0 && relations.length === 0;
  if (kind === 'vacuum' && !isSkipped) yield* wait(ctx.shared.kv.space.vacuum(ctx.signal));
  if (!isAnalyzing) return;
  if (tables.length === 0) {
    const all = yield* withCatalog(ctx, (catalog) => catalog.all());
    for (const each of all) if (each.kind === 'table' && owns(ctx, each)) relations.push(each);
  }
  const nowMs = ctx.time.statementMs;
  yield* runSchemaStatement(ctx, job, { kind: 'analyze', relations, nowMs }, mode);
  for (const { id } of relations) ctx.shared.changes.forget(id);
}
