import { i18next } from '@/i18n';
import { EditConflict } from './edit';
import { IdExists, NameCannotBeSet } from './write';

/** Why a row was rejected, in the language of the page. */
export function reasonText(reason: unknown): string {
  if (reason instanceof IdExists) return i18next.t('data:import.reasons.idExists');
  if (reason instanceof NameCannotBeSet) return i18next.t('data:import.reasons.name', { name: reason.message });
  if (reason instanceof EditConflict) {
    return i18next.t('data:import.reasons.conflict', { id: reason.message, cells: reason.cells.join('; ') });
  }
  return reason instanceof Error ? reason.message : String(reason);
}
