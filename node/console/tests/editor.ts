// Typing into the console's code editors.
import type { Locator, Page } from '@playwright/test';

/** Replaces the whole text of a code editor. It is not clicked, because suggestions for its earlier text may cover it. */
export async function replaceText(editor: Locator, text: string): Promise<void> {
  const { keyboard } = editor.page();
  await editor.press('ControlOrMeta+a');
  // Typing over highlighted text makes Chromium apply its colour inline, which the content security policy reports.
  await keyboard.press('Backspace');
  await keyboard.insertText(text);
}

/** Replaces the whole text of the first code editor with this label. */
export function write(page: Page, label: string | RegExp, text: string): Promise<void> {
  return replaceText(page.getByRole('textbox', { name: label }).first(), text);
}
