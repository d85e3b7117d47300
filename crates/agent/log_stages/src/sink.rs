//! Where the lines of a pipeline go.

use agent_core::context::{LogStream, LogWriter};

pub trait LineSink {
    /// Takes a finished line. `time` is in Unix nanoseconds.
    fn push_line(&mut self, stream: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]);

    /// Learns of a line that `stage`, such as `pipeline_stages[2].drop`, has dropped. `stream` is that of its source.
    fn drop_line(&mut self, stream: &LogStream, time: i64, line: &str, stage: &str);
}

impl LineSink for LogWriter {
    fn push_line(&mut self, stream: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]) {
        self.push(stream, time, line, metadata);
    }

    fn drop_line(&mut self, _: &LogStream, _: i64, _: &str, _: &str) {
        self.count_filtered_line();
    }
}

/// What has become of a line, for dry runs and tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PipelineLine {
    pub stream: LogStream,
    /// Unix nanoseconds.
    pub time: i64,
    pub line: String,
    pub metadata: Vec<(String, String)>,
    /// The key of the stage that has dropped the line; `None` if it is stored.
    pub dropped_by: Option<String>,
}

impl LineSink for Vec<PipelineLine> {
    fn push_line(&mut self, stream: &LogStream, time: i64, line: &str, metadata: &[(&str, &str)]) {
        let metadata = metadata.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        self.push(PipelineLine { stream: stream.clone(), time, line: line.to_owned(), metadata, dropped_by: None });
    }

    fn drop_line(&mut self, stream: &LogStream, time: i64, line: &str, stage: &str) {
        let dropped_by = Some(stage.to_owned());
        self.push(PipelineLine {
            stream: stream.clone(),
            time,
            line: line.to_owned(),
            metadata: Vec::new(),
            dropped_by,
        });
    }
}
