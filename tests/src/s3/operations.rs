//! The operations of S3 that the `object_store` client uses. All others answer `NotImplemented`.
//!
//! The behaviour follows Amazon's API reference: conditional writes answer 412 if the condition does not hold, and 404
//! for `If-Match` on a missing key. Deletes of missing keys succeed. Requests for a completed or aborted upload answer
//! `NoSuchUpload`.

use super::store::{ListingRequest, ObjectAttributes, S3Object, S3Refusal, S3Store, WriteCondition, md5_digest};
use bytes::{Bytes, BytesMut};
use encoding::base64::encode_base64;
use futures::StreamExt;
use s3s::dto::*;
use s3s::{S3, S3Error, S3ErrorCode, S3Request, S3Response, S3Result, s3_error};
use std::sync::Arc;

pub struct S3Operations(pub Arc<S3Store>);

impl From<S3Refusal> for S3Error {
    fn from(refusal: S3Refusal) -> S3Error {
        S3Error::new(match refusal {
            S3Refusal::NoSuchBucket => S3ErrorCode::NoSuchBucket,
            S3Refusal::NoSuchKey => S3ErrorCode::NoSuchKey,
            S3Refusal::NoSuchUpload => S3ErrorCode::NoSuchUpload,
            S3Refusal::PreconditionFailed => S3ErrorCode::PreconditionFailed,
            S3Refusal::BadDigest => S3ErrorCode::BadDigest,
            S3Refusal::InvalidPart => S3ErrorCode::InvalidPart,
            S3Refusal::InvalidPartOrder => S3ErrorCode::InvalidPartOrder,
            S3Refusal::EntityTooSmall => S3ErrorCode::EntityTooSmall,
            S3Refusal::MalformedXml => S3ErrorCode::MalformedXML,
            S3Refusal::InvalidArgument => S3ErrorCode::InvalidArgument,
        })
    }
}

type OperationResult<T> = S3Result<S3Response<T>>;

fn respond<T>(output: T) -> OperationResult<T> {
    Ok(S3Response::new(output))
}

#[async_trait::async_trait]
impl S3 for S3Operations {
    async fn create_bucket(&self, request: S3Request<CreateBucketInput>) -> OperationResult<CreateBucketOutput> {
        self.0.create_bucket(&request.input.bucket);
        respond(CreateBucketOutput::default())
    }

    async fn head_bucket(&self, request: S3Request<HeadBucketInput>) -> OperationResult<HeadBucketOutput> {
        self.0.has_bucket(&request.input.bucket)?;
        respond(HeadBucketOutput::default())
    }

    async fn put_object(&self, request: S3Request<PutObjectInput>) -> OperationResult<PutObjectOutput> {
        let input = request.input;
        let condition = parse_condition(input.if_none_match.as_ref(), input.if_match.as_ref())?;
        let body = read_body(input.body, input.content_length, input.content_md5.as_deref()).await?;
        let attributes = ObjectAttributes { content_type: input.content_type, metadata: input.metadata };
        let etag = self.0.put(&input.bucket, &input.key, S3Object::new(body, attributes), &condition)?;
        respond(PutObjectOutput { e_tag: Some(ETag::Strong(etag)), ..Default::default() })
    }

    async fn copy_object(&self, request: S3Request<CopyObjectInput>) -> OperationResult<CopyObjectOutput> {
        let input = request.input;
        let CopySource::Bucket { bucket, key, .. } = &input.copy_source else { return Err(s3_error!(NotImplemented)) };
        let mut object = self.0.get(bucket, key)?;
        object.modified = std::time::SystemTime::now();
        let etag = self.0.put(&input.bucket, &input.key, object, &WriteCondition::default())?;
        let result = CopyObjectResult { e_tag: Some(ETag::Strong(etag)), ..Default::default() };
        respond(CopyObjectOutput { copy_object_result: Some(result), ..Default::default() })
    }

    async fn get_object(&self, request: S3Request<GetObjectInput>) -> OperationResult<GetObjectOutput> {
        let input = request.input;
        let object = self.0.get(&input.bucket, &input.key)?;
        check_read_conditions(&object, input.if_match.as_ref(), input.if_none_match.as_ref())?;
        let whole = object.body.size();
        let (range, content_range) = match &input.range {
            None => (0..whole, None),
            Some(range) => {
                let range = range.check(whole).map_err(|_| S3Error::new(S3ErrorCode::InvalidRange))?;
                let text = format!("bytes {}-{}/{whole}", range.start, range.end - 1);
                (range, Some(text))
            }
        };
        let body = self.0.read_range(&object.body, range).map_err(|_| S3Error::new(S3ErrorCode::InternalError))?;
        respond(GetObjectOutput {
            accept_ranges: Some("bytes".into()),
            content_length: Some(body.len() as i64),
            content_range,
            body: Some(StreamingBlob::from(s3s::Body::from(body))),
            content_type: object.attributes.content_type,
            metadata: object.attributes.metadata,
            e_tag: Some(ETag::Strong(object.etag)),
            last_modified: Some(object.modified.into()),
            ..Default::default()
        })
    }

    async fn head_object(&self, request: S3Request<HeadObjectInput>) -> OperationResult<HeadObjectOutput> {
        let input = request.input;
        let object = self.0.get(&input.bucket, &input.key)?;
        check_read_conditions(&object, input.if_match.as_ref(), input.if_none_match.as_ref())?;
        respond(HeadObjectOutput {
            accept_ranges: Some("bytes".into()),
            content_length: Some(object.body.size() as i64),
            content_type: object.attributes.content_type,
            metadata: object.attributes.metadata,
            e_tag: Some(ETag::Strong(object.etag)),
            last_modified: Some(object.modified.into()),
            ..Default::default()
        })
    }

    async fn delete_object(&self, request: S3Request<DeleteObjectInput>) -> OperationResult<DeleteObjectOutput> {
        self.0.delete(&request.input.bucket, &[request.input.key])?;
        Ok(S3Response::with_status(DeleteObjectOutput::default(), http::StatusCode::NO_CONTENT))
    }

    async fn delete_objects(&self, request: S3Request<DeleteObjectsInput>) -> OperationResult<DeleteObjectsOutput> {
        let DeleteObjectsInput { bucket, delete, .. } = request.input;
        if delete.objects.is_empty() || delete.objects.len() > 1000 {
            return Err(S3Refusal::MalformedXml.into());
        }
        let keys: Vec<String> = delete.objects.into_iter().map(|object| object.key).collect();
        self.0.delete(&bucket, &keys)?;
        let named = |key| DeletedObject { key: Some(key), ..Default::default() };
        let deleted = (!delete.quiet.unwrap_or(false)).then(|| keys.into_iter().map(named).collect());
        respond(DeleteObjectsOutput { deleted, ..Default::default() })
    }

    async fn list_objects_v2(&self, request: S3Request<ListObjectsV2Input>) -> OperationResult<ListObjectsV2Output> {
        let input = request.input;
        let listing = ListingRequest {
            prefix: input.prefix.as_deref().unwrap_or_default(),
            delimiter: input.delimiter.as_deref().filter(|delimiter| !delimiter.is_empty()),
            after: input.start_after.as_deref().unwrap_or_default(),
            token: input.continuation_token.as_deref().unwrap_or_default(),
            max_keys: input.max_keys.map_or(1000, |keys| keys.max(0) as usize),
        };
        let page = self.0.list(&input.bucket, &listing)?;
        let count = page.objects.len() + page.prefixes.len();
        let object = |(key, object): (String, super::store::S3Object)| s3s::dto::Object {
            e_tag: Some(ETag::Strong(object.etag)),
            key: Some(key),
            last_modified: Some(object.modified.into()),
            size: Some(object.body.size() as i64),
            ..Default::default()
        };
        respond(ListObjectsV2Output {
            name: Some(input.bucket),
            prefix: input.prefix,
            delimiter: input.delimiter,
            start_after: input.start_after,
            continuation_token: input.continuation_token,
            max_keys: Some(clamp_max_keys(input.max_keys)),
            key_count: Some(count as i32),
            is_truncated: Some(page.next.is_some()),
            next_continuation_token: page.next,
            contents: Some(page.objects.into_iter().map(object).collect()),
            common_prefixes: Some(
                page.prefixes.into_iter().map(|prefix| CommonPrefix { prefix: Some(prefix) }).collect(),
            ),
            ..Default::default()
        })
    }

    async fn create_multipart_upload(
        &self,
        request: S3Request<CreateMultipartUploadInput>,
    ) -> OperationResult<CreateMultipartUploadOutput> {
        let input = request.input;
        let attributes = ObjectAttributes { content_type: input.content_type, metadata: input.metadata };
        let id = self.0.begin_upload(&input.bucket, &input.key, attributes)?;
        respond(CreateMultipartUploadOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            upload_id: Some(id),
            ..Default::default()
        })
    }

    async fn upload_part(&self, request: S3Request<UploadPartInput>) -> OperationResult<UploadPartOutput> {
        let input = request.input;
        let body = read_body(input.body, input.content_length, input.content_md5.as_deref()).await?;
        let etag = self.0.put_part(&input.bucket, &input.key, &input.upload_id, input.part_number, body)?;
        respond(UploadPartOutput { e_tag: Some(ETag::Strong(etag)), ..Default::default() })
    }

    async fn complete_multipart_upload(
        &self,
        request: S3Request<CompleteMultipartUploadInput>,
    ) -> OperationResult<CompleteMultipartUploadOutput> {
        let input = request.input;
        let condition = parse_condition(input.if_none_match.as_ref(), input.if_match.as_ref())?;
        let parts = input.multipart_upload.and_then(|upload| upload.parts).unwrap_or_default();
        let parts: Option<Vec<(i32, String)>> =
            parts.into_iter().map(|part| Some((part.part_number?, part.e_tag?.into_value()))).collect();
        let parts = parts.ok_or(S3Refusal::MalformedXml)?;
        let etag = self.0.complete_upload(&input.bucket, &input.key, &input.upload_id, &parts, &condition)?;
        respond(CompleteMultipartUploadOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            e_tag: Some(ETag::Strong(etag)),
            ..Default::default()
        })
    }

    async fn abort_multipart_upload(
        &self,
        request: S3Request<AbortMultipartUploadInput>,
    ) -> OperationResult<AbortMultipartUploadOutput> {
        self.0.abort_upload(&request.input.bucket, &request.input.key, &request.input.upload_id)?;
        Ok(S3Response::with_status(AbortMultipartUploadOutput::default(), http::StatusCode::NO_CONTENT))
    }
}

fn clamp_max_keys(asked: Option<i32>) -> i32 {
    asked.unwrap_or(1000).clamp(0, 1000)
}

/// Parses the conditions of a write. S3 supports no other `If-None-Match` than `*`.
fn parse_condition(none_match: Option<&ETagCondition>, matching: Option<&ETagCondition>) -> S3Result<WriteCondition> {
    if none_match.is_some_and(|condition| !condition.is_any()) {
        return Err(s3_error!(NotImplemented, "If-None-Match supports only *"));
    }
    let matching = matching.map(|condition| condition.as_etag().map_or("*", ETag::value).to_owned());
    Ok(WriteCondition { absent: none_match.is_some(), matching })
}

/// Checks the conditions of a read. The error is 412 if `If-Match` does not hold, and 304 if `If-None-Match` does not.
fn check_read_conditions(
    object: &S3Object,
    matching: Option<&ETagCondition>,
    none_match: Option<&ETagCondition>,
) -> S3Result<()> {
    let same = |condition: &ETagCondition| condition.as_etag().is_none_or(|etag| etag.value() == object.etag);
    if matching.is_some_and(|condition| !same(condition)) {
        return Err(s3_error!(PreconditionFailed));
    }
    if none_match.is_some_and(same) {
        return Err(s3_error!(NotModified));
    }
    Ok(())
}

/// Reads a body, and checks its length and MD5 digest against the headers.
async fn read_body(body: Option<StreamingBlob>, length: Option<i64>, md5: Option<&str>) -> S3Result<Bytes> {
    let mut bytes = BytesMut::new();
    if let Some(mut body) = body {
        while let Some(part) = body.next().await {
            bytes.extend_from_slice(&part.map_err(|_| S3Error::new(S3ErrorCode::IncompleteBody))?);
        }
    }
    if length.is_some_and(|length| length != bytes.len() as i64) {
        return Err(s3_error!(IncompleteBody));
    }
    if md5.is_some_and(|md5| md5 != encode_base64(&md5_digest(&bytes))) {
        return Err(S3Refusal::BadDigest.into());
    }
    Ok(bytes.freeze())
}
