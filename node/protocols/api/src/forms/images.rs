//! The pictures of a form. An editor can add files under `forms/`, and read only the pictures that a row refers to.
//!
//! An app's users can write any file id into a row, so the row alone gives an editor no access to the file.

use futures::TryStreamExt as _;
use tonic::Status;
use yunbase_base::call::KeyDirectory as _;
use yunbase_base::clock::now_ms;
use yunbase_base::ids::document_id;
use yunbase_base::system_store::Scope;
use yunbase_files::{Condition, FileId, FilePath, NewFile, Reader, StorageError};
use yunbase_proto as proto;

use super::definition::Kind;
use super::failed;
use super::rows::Rows;

const IMAGE_BYTES_MAX: u64 = 5 << 20;

/// The subtype of a picture's media type, by its content. SVG is left out, because it can hold scripts.
fn format_of(content: &[u8]) -> Option<&'static str> {
    match content {
        [0xff, 0xd8, 0xff, ..] => Some("jpeg"),
        [0x89, b'P', b'N', b'G', ..] => Some("png"),
        [b'G', b'I', b'F', b'8', ..] => Some("gif"),
        [
            b'R',
            b'I',
            b'F',
            b'F',
            _,
            _,
            _,
            _,
            b'W',
            b'E',
            b'B',
            b'P',
            ..,
        ] => Some("webp"),
        _ => None,
    }
}

fn not_an_image() -> Status {
    Status::invalid_argument(format!(
        "a picture must be a JPEG, PNG, GIF or WebP file of at most {} MiB",
        IMAGE_BYTES_MAX >> 20
    ))
}

fn storage_failed(error: StorageError) -> Status {
    failed(error.into())
}

impl Rows<'_> {
    fn scope(&self) -> Scope {
        Scope {
            env: self.form.env.clone(),
            request_id: self.origin.request_id.clone(),
        }
    }

    fn folder(&self) -> String {
        format!("forms/{}/", self.form.collection)
    }

    /// Stores all pictures or none.
    pub(super) async fn store_images(
        &self,
        images: &[proto::FormImage],
    ) -> Result<Vec<FileId>, Status> {
        let mut files = Vec::new();
        for image in images {
            match self.store_image(&image.content).await {
                Ok(file) => files.push(file),
                Err(status) => {
                    self.discard_images(&files).await;
                    return Err(status);
                }
            }
        }
        Ok(files)
    }

    async fn store_image(&self, content: &[u8]) -> Result<FileId, Status> {
        let format = format_of(content)
            .filter(|_| content.len() as u64 <= IMAGE_BYTES_MAX)
            .ok_or_else(not_an_image)?;
        let path = format!("{}{}.{format}", self.folder(), document_id(now_ms()));
        let path = FilePath::parse(&path).map_err(storage_failed)?;
        let new = NewFile {
            path: path.clone(),
            content_type: Some(format!("image/{format}")),
            metadata: std::collections::BTreeMap::new(),
            owner: None,
            condition: Condition::Absent,
            md5_etag: false,
            md5: None,
            bytes_max: IMAGE_BYTES_MAX,
        };
        self.service
            .files
            .put(&self.scope(), new, content)
            .await
            .map_err(storage_failed)?;
        Ok(FileId::new(&self.form.env, path))
    }

    pub(super) async fn discard_images(&self, files: &[FileId]) {
        for file in files {
            // A picture that stays only takes space.
            let _ = self
                .service
                .files
                .delete(&self.scope(), &file.path, Condition::None)
                .await;
        }
    }

    pub(super) async fn image(&self, row: &[u8], field: &str) -> Result<proto::FormImage, Status> {
        let missing = || {
            Status::not_found(format!(
                "field `{field:.100}` refers to no picture of this environment"
            ))
        };
        if self
            .form
            .field(field)
            .map_err(Status::invalid_argument)?
            .kind
            != Kind::Image
        {
            return Err(missing());
        }
        let (row, env) = (self.stored(row).await?, &self.form.env);
        let is_own =
            |id: &FileId| id.env == *env || self.service.map.aliases_of(env).contains(&id.env);
        let id = row
            .get_str(field)
            .ok()
            .and_then(|id| FileId::parse(id).ok());
        let id = id.filter(is_own).ok_or_else(missing)?;
        let (files, folder) = (&self.service.files, self.folder());
        let reader = match self.reads_all_files {
            true => Reader::Administrator,
            false => Reader::FormEditor { folder: &folder },
        };
        let file = match reader.open(files, &self.scope(), &id.path).await {
            Err(StorageError::NotFound(_)) => return Err(missing()),
            Err(StorageError::Denied(why)) => return Err(Status::permission_denied(why)),
            file => file.map_err(storage_failed)?,
        };
        if file.bytes() > IMAGE_BYTES_MAX {
            return Err(not_an_image());
        }
        let pieces: Vec<bytes::Bytes> = files
            .open(&file, 0..file.bytes())
            .try_collect()
            .await
            .map_err(storage_failed)?;
        let content = pieces.concat();
        let format = format_of(&content).ok_or_else(not_an_image)?;
        Ok(proto::FormImage {
            field: field.to_owned(),
            content: content.into(),
            content_type: format!("image/{format}"),
        })
    }
}
