/** CREATE, ALTER and DROP SUBSCRIPTION. */
import type { StorageParameter } from '../../ast/ast-schema.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { PublicationListChange, SubscriptionChange } from '../../ast/ast-subscriptions.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar, isPermanent } from '../dispatch.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';

export function subscriptionGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    createSubscription: (position: number): Statement => {
      $.CONSUME(K.subscription);
      const { name } = $.SUBRULE(nameRules.identifier);
      const connection = $.SUBRULE(rules.subscriptionConnection);
      const publications = $.SUBRULE(rules.subscribedPublications);
      const options = $.SUBRULE(rules.subscriptionOptions);
      return { kind: 'create subscription', name, connection, publications, options, position };
    },

    subscriptionConnection: (): string => {
      $.CONSUME(K.connection);
      return valueOf($.CONSUME(T.StringLiteral));
    },

    subscribedPublications: (): string[] => {
      $.CONSUME(K.publication);
      const names = $.SUBRULE(nameRules.identifierList);
      return $.RECORDING_PHASE ? [] : names.map(({ name }) => name);
    },

    subscriptionOptions: (): StorageParameter[] =>
      $.OPTION(() => ($.CONSUME(K.with), $.SUBRULE(optionRules.storageParameters))) ?? [],

    alterSubscription: (position: number): Statement => {
      $.CONSUME(K.subscription);
      const { name } = $.SUBRULE(nameRules.identifier);
      const change = $.OR<SubscriptionChange>([
        {
          GATE: () => $.isSecond(T.LeftParen),
          ALT: () => {
            $.CONSUME(K.set);
            return { kind: 'set', options: $.SUBRULE(optionRules.storageParameters) };
          },
        },
        { ALT: () => $.SUBRULE(rules.publicationListChange) },
        { ALT: () => $.SUBRULE(rules.subscriptionRefresh) },
        {
          ALT: () => ({ kind: 'connection', connection: $.SUBRULE(rules.subscriptionConnection) }),
        },
        { ALT: () => ($.CONSUME(K.enable), { kind: 'enable' }) },
        { ALT: () => ($.CONSUME(K.disable), { kind: 'disable' }) },
        {
          ALT: () => {
            $.CONSUME(K.skip);
            return { kind: 'skip', options: $.SUBRULE1(optionRules.storageParameters) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.owner);
            $.CONSUME(K.to);
            return { kind: 'owner', owner: $.SUBRULE(nameRules.roleName) };
          },
        },
        {
          ALT: () => {
            $.CONSUME(K.rename);
            $.CONSUME1(K.to);
            return { kind: 'rename', to: $.SUBRULE1(nameRules.identifier).name };
          },
        },
      ]);
      return { kind: 'alter subscription', name, change, position };
    },

    publicationListChange: (): PublicationListChange => {
      const verb = $.OR<PublicationListChange['verb']>([
        { ALT: () => ($.CONSUME(K.set), 'SET') },
        { ALT: () => ($.CONSUME(K.add), 'ADD') },
        { ALT: () => ($.CONSUME(K.drop), 'DROP') },
      ]);
      const publications = $.SUBRULE(rules.subscribedPublications);
      const options = $.SUBRULE(rules.subscriptionOptions);
      return { kind: 'publications', verb, publications, options };
    },

    subscriptionRefresh: (): SubscriptionChange => {
      $.CONSUME(K.refresh);
      return $.OR<SubscriptionChange>([
        { ALT: () => ($.CONSUME(K.sequences), { kind: 'refresh sequences' }) },
        {
          ALT: () => {
            $.CONSUME(K.publication);
            return { kind: 'refresh', options: $.SUBRULE(rules.subscriptionOptions) };
          },
        },
      ]);
    },

    dropSubscription: (position: number): Statement => {
      $.CONSUME(K.subscription);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const { name } = $.SUBRULE(nameRules.identifier);
      $.SUBRULE(optionRules.dropBehavior);
      return { kind: 'drop subscription', name, ifExists, position };
    },
  });

  dispatch.addCreate(
    rules.createSubscription,
    (persistence, orReplace) => isPermanent(persistence) && !orReplace,
  );
  dispatch.addAlter(rules.alterSubscription);
  dispatch.addDrop(rules.dropSubscription);
}
