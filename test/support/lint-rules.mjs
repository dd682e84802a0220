// The rules of lint that are this project's own (.oxlintrc.json).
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
    // What users and tables say stays text.
    'no-markup': forbidding(
      ':matches(Identifier, JSXIdentifier)[name=/^(dangerouslySetInner|inner|outer|insertAdjacent)HTML$/]',
      'Make elements, not markup.',
    ),
  },
};
