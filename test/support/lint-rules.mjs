// The project's custom lint rules, which .oxlintrc.json enables.
function forbidding(selector, message) {
  return { create: (context) => ({ [selector]: (node) => context.report({ node, message }) }) };
}

export default {
  meta: { name: 'quorate' },
  rules: {
    'no-spread-literal': forbidding(
      'SpreadElement > :matches(ObjectExpression, ArrayExpression), SpreadElement > TSAsExpression > ArrayExpression',
      'Write out what the literal has: spread, its properties are not checked.',
    ),
    // A test that does not wait for a property passes even if the property fails. `no-floating-promises` is not enough,
    // because it accepts `void` and skips JavaScript files.
    'await-property': forbidding(
      'MemberExpression[object.name="fc"][property.name=/^(assert|sample|statistics)$/]:not(AwaitExpression > CallExpression > .callee)',
      'Call this function directly after `await`.',
    ),
    // `await-property` finds the calls by this name.
    'fast-check-as-fc': forbidding(
      'ImportDeclaration[source.value="fast-check"] > :matches(ImportSpecifier, ImportNamespaceSpecifier[local.name!="fc"])',
      "Write `import * as fc from 'fast-check'`.",
    ),
    // Prevents XSS: user input and table data must never be interpreted as HTML.
    'no-markup': forbidding(
      ':matches(Identifier, JSXIdentifier)[name=/^(dangerouslySetInner|inner|outer|insertAdjacent)HTML$/]',
      'Make elements, not markup.',
    ),
  },
};
