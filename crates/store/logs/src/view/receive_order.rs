//! Orders the parts of a head and the batches that are in none.
//!
//! Parts are not encoded in the order of the log, so such a batch can lie before, between or after them. Its pages say
//! where: the upper bits of their receive order are one more than the number of earlier parts. They are zero if the
//! view lists no parts, and in the answers of releases up to 0.4.0.

/// The lower bits have the sequence number of the batch.
const SEQUENCE_BITS: u32 = 40;

/// Returns the receive order of a batch. `part_starts` has the sequence number of each listed part's first batch.
pub(super) fn batch_order(sequence: u64, part_starts: &[u64]) -> u64 {
    if part_starts.is_empty() {
        return sequence;
    }
    let earlier_parts = part_starts.partition_point(|start| *start < sequence) as u64;
    (earlier_parts + 1) << SEQUENCE_BITS | sequence
}

/// Returns the rank of a head's part by its position among the listed ones. Rows of a lower rank were received earlier.
pub fn head_part_rank(position: u32) -> u32 {
    position.saturating_mul(2).saturating_add(1)
}

/// Like [`head_part_rank`], for a page of a head with this receive order.
pub fn head_page_rank(receive_order: u64) -> u32 {
    match (receive_order >> SEQUENCE_BITS) as u32 {
        0 => u32::MAX,
        upper_bits => 2 * (upper_bits - 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_rank_between_the_parts() {
        let page = |sequence| head_page_rank(batch_order(sequence, &[3, 7]));
        let ranks = [page(2), head_part_rank(0), page(6), head_part_rank(1), page(9), head_page_rank(1)];
        assert!(ranks.is_sorted_by(|a, b| a < b), "{ranks:?}");
    }
}
