// Lists the fields of a type in the declaration files of an installed SDK.

import { readFileSync } from 'node:fs';
import { parseAst } from 'rolldown/parseAst';

/** A node of the syntax tree, with the few members that are read here. */
type Node = {
  readonly type: string;
  readonly name?: string;
  readonly value?: unknown;
  readonly members?: Node[];
  readonly types?: Node[];
  readonly params?: Node[];
  readonly extends?: Node[];
  readonly body?: Node | Node[];
} & {
  readonly [Child in
    | 'id'
    | 'key'
    | 'left'
    | 'right'
    | 'declaration'
    | 'expression'
    | 'typeName'
    | 'typeAnnotation'
    | 'typeArguments'
    | 'elementType']?: Node;
};

/** An interface, a class or a type alias, and the namespace in which its references are looked up first. */
type Declaration = { readonly node: Node; readonly scope: string };

const PACKAGES = new URL('../../../../node_modules/', import.meta.url);

const childrenOf = (node: Node | undefined): Node[] =>
  Array.isArray(node?.body) ? node.body : node?.body === undefined ? [] : childrenOf(node.body);

const nameOf = (node: Node | undefined): string =>
  node?.right === undefined
    ? String(node?.name ?? node?.value)
    : `${nameOf(node.left)}.${nameOf(node.right)}`;

export class Declarations {
  readonly #byName = new Map<string, Declaration>();

  /** `files` are relative to node_modules. If two declarations share a name, the first wins. */
  constructor(...files: readonly string[]) {
    for (const file of files) {
      // The cast is safe because `Node` describes a subset of the syntax tree.
      const program = parseAst(readFileSync(new URL(file, PACKAGES), 'utf8'), {
        lang: 'dts',
      }) as unknown as Node;
      this.#add(childrenOf(program), '');
    }
  }

  /**
   * Returns the path of every value in a type, such as `details.cached_tokens` or `parts[].count`.
   *
   * @throws if the SDK no longer declares that type, or refers to one in a file that was not given.
   */
  fieldsOf(type: string): string[] {
    return [...new Set(this.#named(type, '', ''))].map((path) => path.slice(1));
  }

  #add(statements: readonly Node[], scope: string): void {
    for (const node of statements.map((statement) => statement.declaration ?? statement)) {
      const name = scope + nameOf(node.id);
      if (node.type === 'TSModuleDeclaration') this.#add(childrenOf(node), `${name}.`);
      else if (/^(?:TS(?:Interface|TypeAlias|Enum)|Class)Declaration$/.test(node.type))
        this.#byName.getOrInsert(name, { node, scope });
    }
  }

  #named(name: string, scope: string, path: string): string[] {
    // Stainless refers to a type from another file as `CompletionsAPI.CompletionUsage`.
    const plain = name.replace(/^\w+API\./, '');
    const found = this.#byName.get(scope + plain);
    if (found !== undefined) return this.#walk(found.node, found.scope, path);
    if (scope !== '') return this.#named(name, scope.replace(/\w+\.$/, ''), path);
    throw new Error(`type ${name} not found in the SDK: update usage-apis.ts`);
  }

  #walk(node: Node | undefined, scope: string, path: string): string[] {
    const all = (nodes: readonly Node[] = []): string[] =>
      nodes.flatMap((each) => this.#walk(each, scope, path));
    switch (node?.type) {
      case 'TSInterfaceDeclaration':
      case 'ClassDeclaration':
        return all([...(node.extends ?? []), ...childrenOf(node)]);
      case 'TSInterfaceHeritage':
        return this.#named(nameOf(node.expression), scope, path);
      case 'TSTypeLiteral':
      case 'TSUnionType':
      case 'TSIntersectionType':
        return all(node.members ?? node.types);
      case 'TSPropertySignature':
      case 'PropertyDefinition':
        return this.#walk(node.typeAnnotation, scope, `${path}.${nameOf(node.key)}`);
      case 'TSTypeAnnotation':
      case 'TSTypeAliasDeclaration':
      case 'TSParenthesizedType':
        return this.#walk(node.typeAnnotation, scope, path);
      case 'TSArrayType':
        return this.#walk(node.elementType, scope, `${path}[]`);
      case 'TSTypeReference':
        return this.#reference(node, scope, path);
      case 'TSNullKeyword':
      case 'TSUndefinedKeyword':
      case 'MethodDefinition':
        return [];
      default:
        return [path];
    }
  }

  #reference({ typeName, typeArguments }: Node, scope: string, path: string): string[] {
    const name = nameOf(typeName);
    if (name === 'Array') return this.#walk(typeArguments?.params?.[0], scope, `${path}[]`);
    return /^(?:Record|Date|Uint8Array|JSONObject)$/.test(name) ? [path] : this.#named(name, scope, path);
  }
}
