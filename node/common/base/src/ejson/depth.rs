//! A limit on the nesting of JSON text.

/// Refuses JSON text nested deeper than `depth_max`, before any recursive parser sees it.
pub fn check_depth(text: &str, depth_max: usize) -> Result<(), TooDeep> {
    // Counting is vectorized, and settles most requests.
    if text.bytes().filter(|byte| (*byte == b'{') | (*byte == b'[')).count() <= depth_max {
        return Ok(());
    }
    let (mut depth, mut in_string, mut escaped) = (0_usize, false, false);
    for byte in text.bytes() {
        if in_string {
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = true,
                b'"' => in_string = false,
                _ => {}
            }
            continue;
        }
        match byte {
            b'"' => in_string = true,
            b'{' | b'[' => {
                depth += 1;
                if depth > depth_max {
                    return Err(TooDeep { depth_max });
                }
            }
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

/// JSON nested deeper than allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the JSON is nested more than {depth_max} levels deep: flatten it")]
pub struct TooDeep {
    depth_max: usize,
}
