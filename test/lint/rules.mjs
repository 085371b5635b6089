/** The project's own Oxlint rules. */
const oneDeclarationEach = {
  create: (context) => ({
    VariableDeclarator(node) {
      const value = node.init?.type === "TSAsExpression" ? node.init.expression : node.init;
      if (node.id.type !== "ArrayPattern" || value?.type !== "ArrayExpression") return;
      if (value.elements.some((element) => element?.type === "SpreadElement")) return;
      context.report({ node, message: "declare each name by itself, next to its value" });
    },
  }),
};

export default { meta: { name: "millrace" }, rules: { "one-declaration-each": oneDeclarationEach } };
