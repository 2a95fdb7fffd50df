//! The content type of the protocol's `bytes` fields, as declared by their options (`options.proto`).

use std::collections::HashMap;

use prost_reflect::{DescriptorPool, FieldDescriptor};

/// How a `bytes` field is written in JSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BytesForm {
    /// Plain bytes.
    Base64,
    /// A BSON document, in Extended JSON.
    Document,
    /// JSON text, embedded as a value.
    Json,
}

/// The forms of all fields, looked up once: reading options costs more than reading a message.
#[derive(Debug)]
pub(super) struct BytesForms(HashMap<String, BytesForm>);

impl BytesForms {
    /// Those of all messages of `pool`.
    pub(super) fn of(pool: &DescriptorPool) -> Self {
        let options = [("yunbase.v1.bson", BytesForm::Document), ("yunbase.v1.json", BytesForm::Json)]
            .map(|(name, form)| (pool.get_extension_by_name(name), form));
        let form_of = |field: &FieldDescriptor| {
            let set = field.options();
            options.iter().find_map(|(option, form)| {
                let option = option.as_ref()?;
                (set.get_extension(option).as_bool() == Some(true)).then_some(*form)
            })
        };
        let mut forms = HashMap::new();
        for message in pool.all_messages() {
            for field in message.fields() {
                if let Some(form) = form_of(&field) {
                    forms.insert(field.full_name().to_owned(), form);
                }
            }
        }
        Self(forms)
    }

    /// The form of one `bytes` field.
    pub(super) fn get(&self, field: &FieldDescriptor) -> BytesForm {
        self.0.get(field.full_name()).copied().unwrap_or(BytesForm::Base64)
    }
}
