import { isTable, parseExact } from "./json";
import { sentence, unescapeName } from "./text";

/** Values reads the fields of a submitted form. Its errors tell the user what to correct. */
export class Values {
  private readonly data: FormData;

  constructor(private readonly form: HTMLFormElement) {
    this.data = new FormData(form);
  }

  text(field: string): string {
    return String(this.data.get(field) ?? "");
  }

  /** name returns a field in which \u{HEX} stands for a character. */
  name(field: string): string {
    return unescapeName(this.text(field));
  }

  choice<Option extends string>(field: string, options: readonly Option[]): Option {
    return options.find((option) => option === this.text(field)) ?? options[0]!;
  }

  flag(field: string): boolean {
    return this.data.has(field);
  }

  number(field: string): number | undefined {
    return this.text(field) === "" ? undefined : Number(this.text(field));
  }

  file(field: string): File {
    return this.data.get(field) as File;
  }

  /** object returns a JSON object, or undefined for an empty field. The broker checks its content. */
  object(field: string): Record<string, unknown> | undefined {
    const value = this.json(field);
    if (value !== undefined && !isTable(value)) {
      throw new Error(`${this.label(field)}: write a JSON object, such as {"name": "value"}.`);
    }
    return value as Record<string, unknown> | undefined;
  }

  /** objectText returns a JSON object as it was typed, so that its numbers keep their digits. */
  objectText(field: string): string {
    if (this.object(field) === undefined) throw new Error(`${this.label(field)}: write a JSON object, such as {}.`);
    return this.text(field).trim();
  }

  /** words returns the names in a field that separates them by white space. */
  words(field: string): string[] {
    return this.text(field).match(/\S+/g) ?? [];
  }

  /** array returns a JSON array, or undefined for an empty field. The broker checks its items. */
  array<Item>(field: string): Item[] | undefined {
    const value = this.json(field);
    if (value !== undefined && !Array.isArray(value))
      throw new Error(`${this.label(field)}: write a JSON array in [ and ].`);
    return value;
  }

  private json(field: string): unknown {
    const text = this.text(field).trim();
    try {
      return text === "" ? undefined : parseExact(text);
    } catch (error) {
      throw new Error(`${this.label(field)}: correct the JSON. ${sentence(error)}`);
    }
  }

  private label(field: string): string {
    return (this.form.elements.namedItem(field) as HTMLInputElement).labels?.[0]?.textContent ?? field;
  }
}
