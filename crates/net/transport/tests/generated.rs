//! Checks that `src/v1.rs` is current. It is generated from `proto/ouro/v1` and committed, so that building Ouro needs
//! no protocol compiler. After a change of the protocol, run `UPDATE=1 cargo test -p ouro-transport --test generated`.

use prost_build::{Comments, Method, Service, ServiceGenerator};
use std::path::Path;

#[test]
fn protocol_code_is_current() {
    let protocol = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../proto");
    let committed = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/v1.rs");
    let mut files: Vec<_> = std::fs::read_dir(protocol.join("ouro/v1"))
        .expect("the protocol's folder")
        .map(|entry| entry.expect("a file").path())
        .collect();
    files.sort();
    let descriptors = protox::compile(files, [protocol]).expect("the protocol compiles");
    let folder = tempfile::tempdir().expect("a folder");

    let mut generator = prost_build::Config::new();
    generator.bytes(["."]).out_dir(folder.path()).service_generator(Box::new(RpcGenerator));
    generator.compile_fds(descriptors).expect("code is generated");
    let generated = std::fs::read_to_string(folder.path().join("ouro.v1.rs")).expect("generated code");

    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&committed, &generated).expect("the source can be written");
    }
    let is_current = std::fs::read_to_string(committed).expect("the source") == generated;
    assert!(is_current, "run `UPDATE=1 cargo test -p ouro-transport --test generated` and commit src/v1.rs");
}

/// Generates clients and servers for `transport::rpc`, with the names that tonic's generator gives them.
struct RpcGenerator;

impl ServiceGenerator for RpcGenerator {
    fn generate(&mut self, service: Service, out: &mut String) {
        let Service { name, proto_name, package, comments, methods, .. } = service;
        let module = snake_case(&name);
        let docs = doc_comment(&comments);

        let mut calls = String::new();
        let mut declarations = String::new();
        let mut handlers = String::new();
        for method in &methods {
            let path = format!("/{package}.{proto_name}/{}", method.proto_name);
            calls += &client_function(method, &path);
            declarations += &trait_method(method);
            handlers += &handler_entry(method, &path);
        }

        *out += &format!(
            r#"
            #[derive(Clone)]
            pub enum {name}Rpc {{}}
            impl tonic::server::NamedService for {name}Rpc {{
                const NAME: &'static str = "{package}.{proto_name}";
            }}

            pub mod {module}_client {{
                pub type {name}Client = crate::rpc::RpcClient<super::{name}Rpc>;
                impl {name}Client {{ {calls} }}
            }}

            pub mod {module}_server {{
                use crate::rpc::{{MethodHandler, RpcServer}};
                use std::sync::Arc;

                {docs}
                #[tonic::async_trait]
                pub trait {name}: Send + Sync + 'static {{ {declarations} }}

                pub type {name}Server = RpcServer<super::{name}Rpc>;
                impl {name}Server {{
                    pub fn new(service: impl {name}) -> Self {{
                        Self::from_arc(Arc::new(service))
                    }}
                    pub fn from_arc(service: Arc<impl {name}>) -> Self {{
                        Self::with_handlers(Arc::new([{handlers}]))
                    }}
                }}
            }}"#
        );
    }
}

fn client_function(method: &Method, path: &str) -> String {
    let Method { name, input_type, output_type, .. } = method;
    let docs = doc_comment(&method.comments);
    let kind = method_kind(method);
    let (request, convert) = match method.client_streaming {
        true => (format!("IntoStreamingRequest<Message = super::{input_type}>"), "into_streaming_request"),
        false => (format!("IntoRequest<super::{input_type}>"), "into_request"),
    };
    let reply = received_type(output_type, method.server_streaming);

    format!(
        r#"{docs}
        pub async fn {name}(&mut self, request: impl tonic::{request}) -> tonic::Result<tonic::Response<{reply}>> {{
            self.{kind}("{path}", request.{convert}()).await
        }}"#
    )
}

fn trait_method(method: &Method) -> String {
    let Method { name, proto_name, input_type, output_type, .. } = method;
    let docs = doc_comment(&method.comments);
    let request = received_type(input_type, method.client_streaming);

    let mut reply = format!("super::{output_type}");
    let mut stream = String::new();
    if method.server_streaming {
        stream = format!("type {proto_name}Stream: futures::Stream<Item = tonic::Result<{reply}>> + Send + 'static;");
        reply = format!("Self::{proto_name}Stream");
    }

    format!(
        "{stream} {docs}
        async fn {name}(&self, request: tonic::Request<{request}>) -> tonic::Result<tonic::Response<{reply}>>;"
    )
}

fn handler_entry(method: &Method, path: &str) -> String {
    let name = &method.name;
    let kind = method_kind(method);
    format!(r#"("{path}", MethodHandler::{kind}(service.clone(), |s, r| s.{name}(r))),"#)
}

/// The function of `RpcClient` and `MethodHandler` for this method.
fn method_kind(method: &Method) -> &'static str {
    match (method.client_streaming, method.server_streaming) {
        (false, false) => "unary",
        (true, false) => "client_streaming",
        (false, true) => "server_streaming",
        (true, true) => panic!("{} streams in both directions; add that to transport::rpc", method.proto_name),
    }
}

fn received_type(message: &str, is_stream: bool) -> String {
    if is_stream { format!("crate::Streaming<super::{message}>") } else { format!("super::{message}") }
}

fn doc_comment(comments: &Comments) -> String {
    let mut text = String::new();
    comments.append_with_indent(0, &mut text);
    text
}

fn snake_case(name: &str) -> String {
    let mut converted = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !converted.is_empty() {
            converted.push('_');
        }
        converted.push(letter.to_ascii_lowercase());
    }
    converted
}
