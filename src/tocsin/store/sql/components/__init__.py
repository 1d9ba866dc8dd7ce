"""Problems of Tocsin's own components."""
