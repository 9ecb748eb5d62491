use super::*;
pub(super) fn count_allocation() -> Result<()> {
    Ok(())
}
