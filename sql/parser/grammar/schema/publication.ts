/** CREATE, ALTER and DROP PUBLICATION. */
import type {
  ObjectsChange,
  PublicationChange,
  PublicationObjects,
  PublicationTableSpec,
} from '../../ast/ast-publication.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar, isPermanent } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { nameGrammar } from '../names.ts';
import type { Parser } from '../parser.ts';
import { dropGrammar } from './drop.ts';
import { optionGrammar } from './options.ts';

/** An item of the object list. Without `TABLE` or `TABLES IN SCHEMA`, it has the type of the item before it. */
interface Item {
  readonly type: 'table' | 'schema' | undefined;
  /** Undefined for CURRENT_SCHEMA. */
  readonly spec: (PublicationTableSpec & { readonly hasStar: boolean }) | undefined;
  readonly position: number;
}

export function publicationGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const dropRules = $.use(dropGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    createPublication: (position: number): Statement => {
      $.CONSUME(K.publication);
      const name = $.SUBRULE(nameRules.identifier);
      const objects = $.OPTION(() => {
        $.CONSUME(K.for);
        return $.OR<PublicationObjects | 'all'>([
          { ALT: () => ($.CONSUME(K.all), $.CONSUME(K.tables), 'all') },
          { ALT: () => $.SUBRULE(rules.publicationObjects) },
        ]);
      });
      const options = $.OPTION1(() => {
        $.CONSUME(K.with);
        return $.SUBRULE(optionRules.storageParameters);
      });
      return {
        kind: 'create publication',
        name,
        isForAllTables: objects === 'all',
        ...(typeof objects === 'object' ? objects : { tables: [], schemas: [] }),
        options: options ?? [],
        position,
      };
    },

    alterPublication: (position: number): Statement => {
      $.CONSUME(K.publication);
      const name = $.SUBRULE(nameRules.identifier);
      const change = $.OR<PublicationChange>([
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME(K.to);
            return { kind: 'rename', name: $.SUBRULE1(nameRules.identifier) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME1(K.to);
            return { kind: 'owner to', name: $.SUBRULE(nameRules.roleName) };
          },
        },
        {
          GATE: () => $.isSecond(T.LeftParen),
          ALT: () => {
            $.CONSUME(K.set);
            return { kind: 'options', options: $.SUBRULE(optionRules.storageParameters) };
          },
        },
        {
          ALT: () => {
            const kind = $.OR1<ObjectsChange['kind']>([
              { ALT: () => ($.CONSUME(K.add), 'add') },
              { ALT: () => ($.CONSUME1(K.set), 'set') },
              { ALT: () => ($.CONSUME(K.drop), 'drop') },
            ]);
            return { kind, ...$.SUBRULE(rules.publicationObjects) };
          },
        },
      ]);
      return { kind: 'alter publication', name, change, position };
    },

    dropPublication: (position: number): Statement => {
      $.CONSUME(K.publication);
      return $.SUBRULE(dropRules.dropUnqualified, { ARGS: ['publication', position] });
    },

    publicationObjects: (): PublicationObjects => {
      const items = $.commaSeparated(rules.publicationItem);
      return objectsOf($, $.RECORDING_PHASE ? [] : items);
    },

    publicationItem: (): Item => {
      const position = $.here();
      return $.OR<Item>([
        {
          ALT: () => {
            $.CONSUME(K.table);
            return { type: 'table', spec: $.SUBRULE(rules.publicationTable), position };
          },
        },
        {
          GATE: () => $.isSecond(K.in),
          ALT: () => {
            $.CONSUME(K.tables);
            $.CONSUME(K.in);
            $.CONSUME(K.schema);
            return { type: 'schema', spec: $.SUBRULE(rules.publicationName), position };
          },
        },
        { ALT: () => ({ type: undefined, spec: $.SUBRULE1(rules.publicationName), position }) },
      ]);
    },

    publicationName: (): Item['spec'] =>
      $.OR<Item['spec']>([
        { ALT: () => ($.CONSUME(K.current_schema), undefined) },
        { ALT: () => $.SUBRULE(rules.publicationTable) },
      ]),

    publicationTable: (): Item['spec'] => {
      const only = $.OPTION(() => $.CONSUME(K.only)) !== undefined;
      const table = $.OR<QualifiedName>([
        {
          GATE: () => only,
          ALT: () => {
            $.CONSUME(T.LeftParen);
            const name = $.SUBRULE(nameRules.qualifiedName);
            $.CONSUME(T.RightParen);
            return name;
          },
        },
        { ALT: () => $.SUBRULE1(nameRules.qualifiedName) },
      ]);
      const star = $.OPTION1({ GATE: () => !only, DEF: () => $.CONSUME(T.Star) });
      const columns = $.OPTION2(() => $.SUBRULE(nameRules.parenthesizedNames));
      const where = $.OPTION3(() => {
        $.CONSUME(K.where);
        return $.SUBRULE(expressionRules.parenthesizedCondition);
      });
      return { table, only, hasStar: star !== undefined, columns, where };
    },
  });

  dispatch.addCreate(
    rules.createPublication,
    (persistence, orReplace) => isPermanent(persistence) && !orReplace,
  );
  dispatch.addAlter(rules.alterPublication);
  dispatch.addDrop(rules.dropPublication);
}

function objectsOf($: Parser, items: readonly Item[]): PublicationObjects {
  const tables: PublicationTableSpec[] = [];
  const schemas: (string | undefined)[] = [];
  let type: Item['type'];
  for (const { type: own, spec, position } of items) {
    type = own ?? type;
    if (type === undefined) {
      throw $.errorAt(position, 'invalid publication object list').with({
        detail:
          'One of TABLE or TABLES IN SCHEMA must be specified before a standalone table or schema name.',
      });
    }
    if (type === 'table') {
      if (spec === undefined) throw $.errorAt(position, 'invalid table name');
      tables.push({ table: spec.table, only: spec.only, columns: spec.columns, where: spec.where });
      continue;
    }
    if (spec?.where) throw $.errorAt(position, 'WHERE clause not allowed for schema');
    if (spec?.columns) throw $.errorAt(position, 'column specification not allowed for schema');
    if (spec && (spec.only || spec.hasStar || spec.table.schema !== undefined))
      throw $.errorAt(position, 'invalid schema name');
    schemas.push(spec?.table.name);
  }
  return { tables, schemas };
}
