// Lists the parameters in the JSON Schema of a tool, in time that is linear in the size of the schema.

import { isMap, listOf, mapOf } from '../common/plain-value.ts';
import { toSnakeCase } from './tool-words.ts';

/** Maximum number of traversal steps per schema. */
const MAX_VISITS = 2_048;
/** References can make a small schema expand indefinitely, so the step budget is proportional to its size. */
const VISITS_PER_PART = 8;
export const MAX_NAME_LENGTH = 64;
export const MAX_DESCRIPTION_LENGTH = 200;

type Schema = Readonly<Record<string, unknown>>;

/** One object of a schema. It is parsed once, however many references lead to it. */
export type Form = {
  /** A prefix of the description, or the empty string. */
  readonly description: string;
  /** The strings in `enum` and `const`. */
  readonly choices: readonly string[];
  /** Whether any string is a valid value. */
  readonly isFreeText: boolean;
  /** The subschemas to follow: the reference target, the item schemas and the alternatives. */
  readonly links: readonly unknown[];
  readonly properties: readonly (readonly [name: string, schema: unknown])[];
};

/**
 * A tool parameter and all schema forms that its value may take, including the forms of array items. `words` is the
 * parameter's name in snake case.
 */
export type Parameter = { readonly name: string; readonly words: string; readonly forms: readonly Form[] };

/** Follows the references and alternatives of one schema. */
export class SchemaReader {
  readonly #definitions: Schema;
  readonly #names: ReadonlySet<string> | undefined;
  readonly #forms = new Map<Schema, Form>();
  #visits = 0;
  #allowedVisits = VISITS_PER_PART;
  #isComplete = true;

  /** If `names` is given, properties of other names are skipped at no cost. */
  constructor(root: Schema, names?: ReadonlySet<string>) {
    this.#names = names;
    this.#definitions = mapOf(root.$defs ?? root.definitions);
  }

  /** Whether the schema was read without skipping any part. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  formsOf(schema: unknown): Form[] {
    const forms = new Set<Form>(isMap(schema) ? [this.#parse(schema)] : []);
    for (const { links } of forms)
      for (const link of links) {
        if (!this.#visit()) break;
        if (isMap(link)) forms.add(this.#parse(link));
      }
    return [...forms];
  }

  parametersOf(forms: readonly Form[]): Parameter[] {
    const parameters: Parameter[] = [];
    for (const { properties } of forms)
      for (const [name, schema] of properties) {
        if (!this.#visit()) break;
        if (name.length <= MAX_NAME_LENGTH)
          parameters.push({ name, words: toSnakeCase(name), forms: this.formsOf(schema) });
      }
    return parameters;
  }

  #visit(): boolean {
    if (this.#visits >= Math.min(this.#allowedVisits, MAX_VISITS)) this.#isComplete = false;
    this.#visits++;
    return this.#isComplete;
  }

  #parse(schema: Schema): Form {
    const known = this.#forms.get(schema);
    if (known !== undefined) return known;
    const { $ref, items, anyOf, oneOf, allOf, description } = schema;
    const target = typeof $ref === 'string' && this.#definitions[$ref.slice($ref.lastIndexOf('/') + 1)];
    const form: Form = {
      description: typeof description === 'string' ? description.slice(0, MAX_DESCRIPTION_LENGTH) : '',
      choices: [...listOf(schema.enum), schema.const]
        .filter((choice) => typeof choice === 'string')
        .filter(({ length }) => length <= MAX_NAME_LENGTH),
      isFreeText: isFreeText(schema),
      links: [target, items, ...[anyOf, oneOf, allOf].filter(Array.isArray).flat()].filter(isMap),
      properties: Object.entries(mapOf(schema.properties)).filter(([name]) => this.#names?.has(name) ?? true),
    };
    this.#forms.set(schema, form);
    this.#allowedVisits += VISITS_PER_PART * (1 + form.links.length + form.properties.length);
    return form;
  }
}

/** Gemini writes types in upper case. A schema without constraints accepts a string too. */
function isFreeText(form: Schema): boolean {
  if (form.enum !== undefined || form.const !== undefined) return false;
  if (form.type !== undefined)
    return [form.type].flat().some((type) => type === 'string' || type === 'STRING');
  return (form.$ref ?? form.anyOf ?? form.oneOf ?? form.allOf ?? form.properties ?? form.items) === undefined;
}
