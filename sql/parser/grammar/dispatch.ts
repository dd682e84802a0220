/**
 * Chooses the rule that parses a statement. Each module adds its own statements, either as a whole or as the part after
 * CREATE, ALTER or DROP. A rule is chosen by its leading keywords, which are derived from the rule itself.
 *
 * A rule that shares its first keyword with another one needs a gate, which looks further ahead. Rules with a gate are
 * tried first, and two gates must not accept the same text. A unit test rejects overlapping rules that have no gate.
 */
import type { IOrAlt } from 'chevrotain';
import type { CreateTable } from '../ast/ast-schema.ts';
import type { Statement } from '../ast/ast-statement.ts';
import { K } from '../lexer/tokens.ts';
import type { Parser, Rule } from './parser.ts';
import { unsupportedGrammar } from './unsupported.ts';

export type Persistence = CreateTable['persistence'];

/** The rule for the words after a verb and its modifiers. `position` is the offset of the verb. */
type ObjectRule = Rule<Statement, [position: number, orReplace: boolean, persistence: Persistence]>;
/** ALTER and DROP have no modifiers. */
type PlainObjectRule = Rule<Statement, [position: number]>;
type ObjectGate = (persistence: Persistence, orReplace: boolean) => boolean;
type Verb = 'CREATE' | 'ALTER' | 'DROP';

/** The gate of an object type that cannot be TEMPORARY or UNLOGGED. */
export function isPermanent(persistence: Persistence): boolean {
  return persistence === 'permanent';
}

export function dispatchGrammar($: Parser) {
  const unsupportedRules = $.use(unsupportedGrammar);
  const statements: IOrAlt<Statement>[] = [];
  const objects: Record<Verb, { rule: ObjectRule; gate: ObjectGate | undefined }[]> = {
    CREATE: [],
    ALTER: [],
    DROP: [],
  };

  function addStatement(rule: Rule<Statement>, gate?: () => boolean): void {
    const ALT = (): Statement => $.SUBRULE(rule);
    if (gate === undefined) statements.push({ ALT });
    else statements.unshift({ GATE: gate, ALT });
  }

  function addObject(verb: Verb, rule: ObjectRule, gate: ObjectGate | undefined): void {
    if (gate === undefined) objects[verb].push({ rule, gate });
    else objects[verb].unshift({ rule, gate });
  }

  /** Parses the rest of a statement after its verb. An object type that no module accepts may be an unsupported one. */
  function parseObject(
    verb: Verb,
    position: number,
    orReplace = false,
    persistence: Persistence = 'permanent',
  ): Statement {
    const alternatives = objects[verb].map(({ rule, gate }): IOrAlt<Statement> => {
      const ALT = (): Statement => $.SUBRULE(rule, { ARGS: [position, orReplace, persistence] });
      return gate === undefined ? { ALT } : { GATE: () => gate(persistence, orReplace), ALT };
    });
    alternatives.push({
      ALT: () => $.SUBRULE(unsupportedRules.refusedObject, { ARGS: [verb, position] }),
      IGNORE_AMBIGUITIES: true,
    });
    return $.OR(alternatives);
  }

  const rules = $.rules({
    statement: (): Statement => $.OR(statements),

    create: (): Statement => {
      const position = $.CONSUME(K.create).startOffset;
      const replace = $.OPTION(() => ($.CONSUME(K.or), $.CONSUME(K.replace)));
      const persistence = $.OPTION1(() => $.SUBRULE(rules.persistence));
      return parseObject('CREATE', position, replace !== undefined, persistence);
    },

    alter: (): Statement => parseObject('ALTER', $.CONSUME(K.alter).startOffset),

    drop: (): Statement => parseObject('DROP', $.CONSUME(K.drop).startOffset),

    persistence: (): Persistence =>
      $.OR<Persistence>([
        { ALT: () => ($.CONSUME(K.unlogged), 'unlogged') },
        {
          ALT: () => {
            $.OPTION(() =>
              $.OR1([{ ALT: () => $.CONSUME(K.global) }, { ALT: () => $.CONSUME(K.local) }]),
            );
            $.OR2([{ ALT: () => $.CONSUME(K.temporary) }, { ALT: () => $.CONSUME(K.temp) }]);
            return 'temporary';
          },
        },
      ]),
  });

  addStatement(rules.create);
  addStatement(rules.alter);
  addStatement(rules.drop);
  return {
    statement: rules.statement,
    create: rules.create,
    addStatement,
    addCreate: (rule: ObjectRule, gate?: ObjectGate) => addObject('CREATE', rule, gate),
    addAlter: (rule: PlainObjectRule, gate?: () => boolean) => addObject('ALTER', rule, gate),
    addDrop: (rule: PlainObjectRule, gate?: () => boolean) => addObject('DROP', rule, gate),
  };
}
