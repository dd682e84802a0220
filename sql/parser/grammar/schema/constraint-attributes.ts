/** The grammar of the attributes that follow a constraint, such as DEFERRABLE, NOT VALID and NOT ENFORCED. */
import type { ColumnConstraint, WrittenConstraint } from '../../ast/ast-schema.ts';
import { K } from '../../lexer/tokens.ts';
import type { Parser } from '../parser.ts';

/** An attribute that was not written is absent. */
interface Attributes {
  readonly deferrable?: boolean;
  readonly initiallyDeferred?: boolean;
  readonly enforced?: boolean;
  readonly notValid?: boolean;
  readonly noInherit?: boolean;
}

/** The attributes seen so far for each column constraint, kept to detect conflicting clauses. */
const written = new WeakMap<ColumnConstraint, Attributes>();

export function constraintAttributeGrammar($: Parser) {
  const rules = $.rules({
    /** DEFERRABLE, INITIALLY DEFERRED, INITIALLY IMMEDIATE or ENFORCED. */
    constraintAttribute: (): Attributes =>
      $.OR<Attributes>([
        { ALT: () => ($.CONSUME(K.deferrable), { deferrable: true }) },
        { ALT: () => ($.CONSUME(K.enforced), { enforced: true }) },
        {
          ALT: () => {
            $.CONSUME(K.initially);
            return $.OR1<Attributes>([
              { ALT: () => ($.CONSUME(K.immediate), { initiallyDeferred: false }) },
              { ALT: () => ($.CONSUME(K.deferred), { deferrable: true, initiallyDeferred: true }) },
            ]);
          },
        },
      ]),

    /** The word after NOT. */
    negatedAttribute: (): Attributes =>
      $.OR<Attributes>([
        { ALT: () => ($.CONSUME(K.deferrable), { deferrable: false }) },
        { ALT: () => ($.CONSUME(K.enforced), { enforced: false }) },
      ]),

    /** The attributes of a table constraint, in any order. */
    attributes: (): Attributes => {
      let all: Attributes = {};
      $.MANY(() => {
        const next = $.OR<Attributes>([
          { ALT: () => $.SUBRULE(rules.constraintAttribute) },
          { ALT: () => ($.CONSUME(K.no), $.CONSUME(K.inherit), { noInherit: true }) },
          {
            ALT: () => {
              $.CONSUME(K.not);
              return $.OR1<Attributes>([
                { ALT: () => $.SUBRULE(rules.negatedAttribute) },
                { ALT: () => ($.CONSUME(K.valid), { notValid: true }) },
              ]);
            },
          },
        ]);
        all = combined($, all, next);
      });
      return all;
    },
  });
  return rules;
}

/** Applies an attribute to the last of a column's constraints. */
export function applyAttribute(
  $: Parser,
  constraints: ColumnConstraint[],
  attribute: Attributes,
): undefined {
  if ($.RECORDING_PHASE) return;
  const last = constraints.at(-1);
  const { enforced } = attribute;
  const at = $.LA(0).startOffset;
  if (
    last === undefined ||
    !['foreign key', enforced === undefined ? 'unique' : 'check'].includes(last.kind)
  )
    throw $.errorAt(
      at,
      `misplaced ${enforced === undefined ? 'DEFERRABLE' : enforcement(enforced)} clause`,
    );
  const earlier = written.get(last) ?? {};
  if (enforced !== undefined && earlier.enforced !== undefined)
    throw $.errorAt(at, 'multiple ENFORCED/NOT ENFORCED clauses not allowed');
  const changed = { ...last, ...attribute };
  written.set(changed, combined($, earlier, attribute));
  constraints[constraints.length - 1] = changed;
}

function combined($: Parser, before: Attributes, next: Attributes): Attributes {
  const all = { ...before, ...next };
  const keys = ['deferrable', 'initiallyDeferred', 'enforced'] as const;
  if ($.RECORDING_PHASE || keys.every((key) => (before[key] ?? all[key]) === all[key])) return all;
  const message =
    all.initiallyDeferred === true && before.initiallyDeferred !== false
      ? 'constraint declared INITIALLY DEFERRED must be DEFERRABLE'
      : 'conflicting constraint properties';
  throw $.errorAt($.LA(0).startOffset, message);
}

/** Returns an error message if the constraint has an attribute that its kind does not allow. */
export function invalidAttributeMessage(
  constraint: WrittenConstraint,
  given: Attributes,
): string | undefined {
  const { kind } = constraint;
  const name = kind === 'unique' && constraint.isPrimaryKey ? 'PRIMARY KEY' : kind.toUpperCase();
  const cannot = (attribute: string): string => `${name} constraints cannot be marked ${attribute}`;
  if (given.deferrable === true && (kind === 'check' || kind === 'not null'))
    return cannot('DEFERRABLE');
  if (kind === 'check') return undefined;
  if (given.notValid === true && (kind === 'unique' || kind === 'exclude'))
    return cannot('NOT VALID');
  if (given.enforced !== undefined && kind !== 'foreign key')
    return cannot(enforcement(given.enforced));
  return given.noInherit === true ? cannot('NO INHERIT') : undefined;
}

function enforcement(enforced: boolean): string {
  return enforced ? 'ENFORCED' : 'NOT ENFORCED';
}
