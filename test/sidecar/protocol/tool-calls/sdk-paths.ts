// Finds the paths from one type to others in the declarations of an SDK.

/** The fields of each type by its qualified name. An alias or a base type is a field without a name. */
type Declarations = Map<string, [field: string, type: string][]>;

const DECLARATION = /^( *)(?:export )?(?:declare )?(interface|namespace|type) ([\w$]+)(.*)/;

function parse(code: string): Declarations {
  const declarations: Declarations = new Map();
  let scope: string[] = [];
  for (const part of code.split(/^(?= *(?:export|declare|interface|namespace|type) )/m)) {
    const [, indent = '', kind, name, rest = ''] = DECLARATION.exec(part) ?? [];
    if (name === undefined) continue;
    scope = [...scope.slice(0, indent.length / 4), name];
    const fields = [...part.matchAll(/^ +(\w+)\??: (.*)/gm)].map(
      ([, field = '', type = '']): [string, string] => [field, type],
    );
    if (kind !== 'namespace') declarations.set(scope.join('.'), [['', rest], ...fields]);
  }
  return declarations;
}

/**
 * Returns the sorted paths from `root` to every type whose name matches `target`. An object's `type` is written in
 * parentheses, as in `input(additional_tools).tools`.
 */
export function findPaths(code: string, root: string, target: RegExp): string[] {
  const declarations = parse(code);
  const resolve = (name: string, from: string): string[] =>
    from
      .split('.')
      .map((_, at, scope) => [...scope.slice(0, at), name.replace(/^\w+API\./, '')].join('.'))
      .filter((each) => declarations.has(each))
      .slice(-1);
  const pathsFrom = (name: string, outer: readonly string[]): string[] => {
    if (target.test(name)) return [''];
    const fields = outer.includes(name) ? [] : (declarations.get(name) ?? []);
    const tag = /^'(.+)';$/.exec(new Map(fields).get('type') ?? '')?.[1];
    const prefix = tag === undefined || name === root ? '' : `(${tag})`;
    return fields.flatMap(([field, type]) =>
      (type.match(/\b[A-Z][\w$.]*/g) ?? [])
        .flatMap((each) => resolve(each, name))
        .flatMap((each) => pathsFrom(each, [...outer, name]))
        .map((path) => prefix + (field && `.${field}`) + path),
    );
  };
  return [...new Set(pathsFrom(root, []))].map((path) => path.replace(/^\./, '')).sort();
}
