/** An object whose optional fields are assigned one by one, which is several times faster than spreading them. */
export type Draft<T> = { -readonly [Field in keyof T]: T[Field] }
