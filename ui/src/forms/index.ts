export { DurationInput } from "./DurationInput";
export { EditResource } from "./EditResource";
export { DeleteButton, FormPage, InlineForm } from "./FormPage";
export { Advanced, Chips, NameInput, Section } from "./inputs";
export type { Resource } from "./resource";
export type { Editor } from "./useEditor";
