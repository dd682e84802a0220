/**
 * Calls of every function that is not immutable, generated from the function table and the replay rules (TXN-13). The
 * oracle gets other results from many of them, so the moves show only properties that hold in every serial execution.
 */
import { nativeFunctions } from '../../../sql/extensions/native-functions.ts';
import type { Signature } from '../../../sql/functions/function-types.ts';
import type { DeclaredType } from '../../../sql/functions/polymorphic-types.ts';
import { type ReplayRule, replayRuleOf } from '../../../sql/functions/replay-rules.ts';
import { catalogNameOf, displayName } from '../../../sql/types/type-registry.ts';
import type { Move, Theme } from './theme.ts';
import { ESSENTIAL, read, write } from './theme.ts';

export interface Call extends ReplayRule {
  readonly sql: string;
  /** The name of the result type. */
  readonly type: string;
  /** Whether two calls in one transaction must agree. */
  readonly isConstant: boolean;
}

/** A session-level lock would outlast its round, and block the others. The oracle must not sleep. */
const BLOCKING = /^pg_((try_)?advisory_lock|sleep)/;
/** These are stable only within a statement, or report on the cluster. */
const CHANGING =
  /^(statement_timestamp|follower_read|quorate_check|pg_(stat_|control_|lock_|ls_|cursor|prepared_|show_|get_repl))|_size$/;

/** Zero and the empty string name no session, slot or other object that a call could damage. */
function sampleOf(type: DeclaredType): string {
  if (typeof type === 'string') return type.includes('array') ? 'ARRAY[0]' : '0';
  const name = displayName(type);
  if (name.endsWith('[]')) return `ARRAY[]::${name}`;
  if (/^(date|time)\b|^timestamp/.test(name)) return `'2000-01-01 00:00'::${name}`;
  return `'${name === 'text' || name === 'name' ? '' : 0}'::${name}`;
}

function callOf(signature: Signature): Call {
  const { name, argTypes, variadicType, resultType, volatility } = signature;
  const rule = replayRuleOf(signature);
  const args = [...argTypes, ...(variadicType ? [variadicType] : [])].map((type) =>
    rule.snapshot === 'sequence' ? "'numbers'" : sampleOf(type),
  );
  return {
    ...rule,
    sql: `"${name}"(${args.join(', ')})`,
    type: typeof resultType === 'string' ? resultType : catalogNameOf(resultType),
    isConstant: volatility === 'stable' && !CHANGING.test(name),
  };
}

export const CALLS: readonly Call[] = nativeFunctions()
  .filter(({ name, volatility }) => volatility !== 'immutable' && !BLOCKING.test(name))
  .map(callOf);

export const resultOf = ({ sql }: Call): string => `result_of('${sql.replaceAll("'", "''")}')`;

/** Calls a function before and after a statement that advances the snapshot, or leads to a replay. */
const aroundConflict =
  (calls: readonly Call[]): Move =>
  (d) => {
    const call = d.pick(...calls);
    const test = call.isConstant ? "= current_setting('app.result')" : 'IS NOT NULL';
    return [
      write(`SELECT set_config('app.result', ${resultOf(call)}, true) IS NULL`, ESSENTIAL),
      write(
        d.pick(
          'UPDATE counter SET n = n + 1 WHERE id = {1}',
          'INSERT INTO sales SELECT count(*) FROM sales',
          'SELECT pg_advisory_xact_lock(hashtext(current_schema))',
        ),
      ),
      write(`SELECT ${resultOf(call)} ${test}`),
    ];
  };

/** Each rule has its own move, so that a rule with few functions is used as often as the others. */
const moveOf = ({ snapshot, replay }: Call): string => `call (${snapshot}, ${replay})`;
const SNAPSHOTS = CALLS.filter(({ type }) => type.endsWith('_snapshot'));

export const FUNCTIONS: Theme = {
  name: 'functions',
  create: `CREATE SEQUENCE numbers;
    CREATE TABLE counter (id int PRIMARY KEY, n int, seen pg_snapshot);
    CREATE TABLE sales (n int, tx xid8 DEFAULT pg_current_xact_id());
    CREATE FUNCTION result_of(expression text) RETURNS text LANGUAGE plpgsql SET client_min_messages = error AS $$
    DECLARE result text; BEGIN
      EXECUTE 'SELECT (' || expression || ')::text LIMIT 1' INTO result;
      RETURN coalesce(result, 'null');
    EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR feature_not_supported
      OR object_not_in_prerequisite_state OR invalid_transaction_state OR invalid_schema_name OR invalid_catalog_name
      OR external_routine_invocation_exception THEN RETURN SQLSTATE;
    END $$`,
  reset: `DELETE FROM counter; DELETE FROM sales; INSERT INTO counter VALUES (1, 0, '1:1:')`,
  dump: [
    'SELECT n FROM counter',
    'SELECT sales.n, pg_visible_in_snapshot(tx, seen) FROM sales, counter',
    'SELECT n FROM sales',
  ],
  // Without this, the search would notice a wrong order of the counts only at the end of a round.
  appendOnly: [2],
  splits: ['counter SPLIT AT VALUES (1)'],
  moves: {
    ...Object.fromEntries(
      [...new Set(CALLS.map(moveOf))].map((move) => [
        move,
        aroundConflict(CALLS.filter((call) => moveOf(call) === move)),
      ]),
    ),
    'sell or count the new sales': (d) =>
      d.chance(0.5)
        ? write(`INSERT INTO sales VALUES ({${d.fresh()}})`)
        : write(`UPDATE counter SET seen = ${d.pick(...SNAPSHOTS).sql}::text::pg_snapshot,
            n = n + (SELECT count(*) FROM sales WHERE NOT pg_visible_in_snapshot(tx, seen))`),
  },
  inspection: () => read('SELECT n FROM counter'),
  changingShare: 0,
  changes: {},
  needsPostgres18: true,
};
